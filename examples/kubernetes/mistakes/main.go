// Command mistakes is a set of small controllers, each with one mistake unless --fixed is given. Each controller generates its own load
// through the kubeconfig context "work", mostly by creating ConfigMaps, which are called parents. `make test-kubernetes` checks what
// Stormwatch reports about them.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/stormwatch/stormwatch/examples/kubernetes/fence"
)

const namespace = "default"

var (
	fixed  = flag.Bool("fixed", false, "leave the mistake out")
	number = flag.Int("number", 1, "the number of this replica")

	config       *rest.Config
	client, work kubernetes.Interface
	cache        informers.SharedInformerFactory
	ctx          = context.Background()
)

func main() {
	flag.Parse()
	run := controllers[flag.Arg(0)]
	if run == nil {
		log.Fatalf("usage: mistakes [--fixed] [--number N] NAME, where NAME is one of %v", slices.Sorted(maps.Keys(controllers)))
	}
	config = configOf("controller")
	client, work = kubernetes.NewForConfigOrDie(config), kubernetes.NewForConfigOrDie(configOf("work"))
	cache = informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace))
	cache.Core().V1().ConfigMaps().Informer()
	cache.Core().V1().Secrets().Informer()
	cache.Start(nil)
	cache.WaitForCacheSync(nil)
	run()
}

func configOf(context string) *rest.Config {
	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(),
		&clientcmd.ConfigOverrides{CurrentContext: context}).ClientConfig()
	if err != nil {
		log.Fatal(err)
	}
	config.QPS = -1
	return config
}

// election describes how a controller leads.
type election struct {
	lease     string
	unfenced  bool
	drain     time.Duration // how long the controller keeps working after it has stopped leading
	again     bool          // after losing, campaign again instead of exiting; never release the lease
	stopsWork bool          // stop working when the election's context ends
}

// lead calls task repeatedly once this replica holds the lease. By default it exits when it has lost the lease, and releases it on SIGTERM.
func (e election) lead(task func()) {
	identity := resourcelock.ResourceLockConfig{Identity: fmt.Sprint("pid-", os.Getpid())}
	lock, err := resourcelock.NewFromKubeconfig(resourcelock.LeasesResourceLock, namespace, e.lease, identity, config, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	if !e.unfenced {
		lock = fence.New(lock, 0, func() { os.Exit(1) })
	}
	running, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	settings := leaderelection.LeaderElectionConfig{
		Lock: lock, LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
		ReleaseOnCancel: !e.again,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(leading context.Context) {
				for ; !e.stopsWork || leading.Err() == nil; time.Sleep(250 * time.Millisecond) {
					task()
				}
			},
			OnStoppedLeading: func() {},
		},
	}
	leaderelection.RunOrDie(running, settings)
	for e.again && running.Err() == nil {
		leaderelection.RunOrDie(running, settings)
	}
	time.Sleep(e.drain)
	os.Exit(1)
}

func every(pause time.Duration, f func()) {
	for ; ; time.Sleep(pause) {
		f()
	}
}

// createParents creates a parent every two seconds, and resizes it three seconds later.
func createParents() {
	every(2*time.Second, func() {
		parent := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "parent-"}, Data: map[string]string{"size": "1"}}
		if parent, err := work.CoreV1().ConfigMaps(namespace).Create(ctx, parent, metav1.CreateOptions{}); err == nil {
			time.AfterFunc(3*time.Second, func() { set(work, parent.Name, "size", 2) })
		}
	})
}

// childOf returns the metadata of a parent's child.
func childOf(parent *corev1.ConfigMap) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: parent.Name, OwnerReferences: []metav1.OwnerReference{
		*metav1.NewControllerRef(parent, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
	}}
}

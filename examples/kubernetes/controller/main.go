// Command controller is a kubebuilder-style controller with leader election, metrics and health checks, but no custom resource. It updates
// a ConfigMap once a second. With --fenced it exits when its lease expires.
package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/stormwatch/stormwatch/examples/kubernetes/fence"
)

func main() {
	metrics := flag.String("metrics-bind-address", "0", "address for metrics; 0 disables them")
	probes := flag.String("health-probe-bind-address", "0", "address for health probes; 0 disables them")
	elects := flag.Bool("leader-elect", false, "work only while this is the leader")
	fenced := flag.Bool("fenced", false, "exit when the lease expires")
	flag.Parse()
	ctrl.SetLogger(zap.New())
	options := ctrl.Options{
		Metrics: metricsserver.Options{BindAddress: *metrics}, HealthProbeBindAddress: *probes,
		LeaderElection: *elects, LeaderElectionID: "my-operator",
		LeaderElectionNamespace: os.Getenv("POD_NAMESPACE"), // if empty, the manager must run inside a cluster
	}
	config := ctrl.GetConfigOrDie()
	if *fenced {
		lock, err := fence.NewLease(config, options.LeaderElectionNamespace, options.LeaderElectionID, options.RenewDeadline)
		if err != nil {
			ctrl.Log.Error(err, "could not create the lock")
			os.Exit(1)
		}
		options.LeaderElectionResourceLockInterface = lock
	}
	if err := run(config, options); err != nil {
		ctrl.Log.Error(err, "the manager stopped")
		os.Exit(1)
	}
}

func run(config *rest.Config, options ctrl.Options) error {
	m, err := ctrl.NewManager(config, options)
	if err != nil {
		return err
	}
	err = errors.Join(m.AddHealthzCheck("healthz", healthz.Ping), m.Add(work(m.GetClient(), options.LeaderElectionNamespace)))
	if err != nil {
		return err
	}
	return m.Start(ctrl.SetupSignalHandler())
}

// work returns the task to run while this controller leads.
func work(c client.Client, namespace string) manager.RunnableFunc {
	return func(ctx context.Context) error {
		ticks := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "ticks", Namespace: namespace}}
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			_, err := controllerutil.CreateOrUpdate(ctx, c, ticks, func() error {
				ticks.Data = map[string]string{"at": time.Now().String()}
				return nil
			})
			if err != nil {
				ctrl.Log.Error(err, "could not update the ConfigMap")
			}
		}
		return nil
	}
}

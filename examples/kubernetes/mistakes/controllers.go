package main

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	coordination "k8s.io/client-go/applyconfigurations/coordination/v1"
	core "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
)

var controllers = map[string]func(){
	"unfinished": unfinished, "duplicates": duplicates, "copies": copies, "drains": drains, "shards": shards, "heartbeat": heartbeat,
	"applies": applies, "collects": collects, "campaigns": campaigns, "counts": counts, "leaks": leaks, "check-grants": checkGrants,
}

var apply = metav1.ApplyOptions{FieldManager: "mistakes", Force: true}

// set applies a ConfigMap with one value.
func set(c kubernetes.Interface, name, key string, value any) {
	object := core.ConfigMap(name, namespace).WithData(map[string]string{key: fmt.Sprint(value)})
	_, _ = c.CoreV1().ConfigMaps(namespace).Apply(ctx, object, apply)
}

// reconcile leads, and calls create for each new parent until it has succeeded. Then it marks the parent as done.
func reconcile(create func(parent *corev1.ConfigMap) error) {
	go createParents()
	notDone, _ := labels.Parse("!done")
	done := map[types.UID]bool{} // the cache lags
	election{lease: "leader"}.lead(func() {
		parents, _ := cache.Core().V1().ConfigMaps().Lister().List(notDone)
		for _, parent := range parents {
			if !done[parent.UID] && create(parent) == nil {
				_, err := client.CoreV1().ConfigMaps(namespace).Patch(ctx, parent.Name, types.MergePatchType,
					[]byte(`{"metadata":{"labels":{"done":"yes"}}}`), metav1.PatchOptions{})
				done[parent.UID] = err == nil
			}
		}
	})
}

func ignoreExisting(err error) error {
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// unfinished takes a parent's first child as proof of the second, which follows without a pause.
func unfinished() {
	reconcile(func(parent *corev1.ConfigMap) error {
		_, err := client.CoreV1().Secrets(namespace).Create(ctx, &corev1.Secret{ObjectMeta: childOf(parent)}, metav1.CreateOptions{})
		if err == nil || *fixed && apierrors.IsAlreadyExists(err) {
			account := &corev1.ServiceAccount{ObjectMeta: childOf(parent)}
			_, err = client.CoreV1().ServiceAccounts(namespace).Create(ctx, account, metav1.CreateOptions{})
		}
		return ignoreExisting(err)
	})
}

// duplicates lets the server name a child, and remembers it only in a second write.
func duplicates() {
	reconcile(func(parent *corev1.ConfigMap) error {
		child := &corev1.Secret{ObjectMeta: childOf(parent)}
		if !*fixed {
			child.Name, child.GenerateName = "", parent.Name+"-"
		}
		_, err := client.CoreV1().Secrets(namespace).Create(ctx, child, metav1.CreateOptions{})
		return ignoreExisting(err)
	})
}

// counts creates a child for each parent that has none in its cache.
func counts() {
	go createParents()
	election{lease: "leader"}.lead(func() {
		parents, _ := cache.Core().V1().ConfigMaps().Lister().List(labels.Everything())
		for _, parent := range parents {
			child := &corev1.Secret{ObjectMeta: childOf(parent)}
			if child.Labels = map[string]string{"parent": parent.Name}; !*fixed {
				child.Name, child.GenerateName = "", parent.Name+"-"
			}
			if found, _ := cache.Core().V1().Secrets().Lister().List(labels.SelectorFromSet(child.Labels)); len(found) == 0 {
				_, _ = client.CoreV1().Secrets(namespace).Create(ctx, child, metav1.CreateOptions{})
			}
		}
	})
}

// copies copies a rising setting a moment after reading it, without a fence. A former leader copies an old value.
func copies() {
	go every(4*time.Second, func() { set(work, "setting", "limit", time.Now().Unix()) })
	var setting *corev1.ConfigMap
	election{lease: "leader", unfenced: !*fixed}.lead(func() {
		earlier := setting // reading first leaves an old value to copy wherever the leader is suspended, even in a request
		setting, _ = cache.Core().V1().ConfigMaps().Lister().ConfigMaps(namespace).Get("setting")
		if earlier != nil {
			set(client, "copy", "limit", earlier.Data["limit"])
		}
		set(client, "ticks", "at", time.Now())
	})
}

// drains keeps working for a while after it has released or lost its lease.
func drains() {
	e := election{lease: "leader", unfenced: true}
	if !*fixed {
		e.drain = 7 * time.Second
	}
	e.lead(func() { set(client, "ticks", "at", time.Now()) })
}

// campaigns runs for election again when it has lost its lease. Its mistake is to ignore the election's context, and so to keep working.
func campaigns() {
	e := election{lease: "leader", unfenced: true, again: true, stopsWork: *fixed}
	e.lead(func() { set(client, "ticks", "at", time.Now()) })
}

// shards has a Lease for each of two shards, and prefers its own. Its mistake is to work on both if it holds either.
func shards() {
	for shard := 1; shard <= 2; shard++ {
		go func() {
			if shard != *number {
				time.Sleep(25 * time.Second) // so that the replica that prefers this shard takes it first
			}
			began := time.Now()
			election{lease: fmt.Sprint("shard-", shard)}.lead(func() {
				set(client, fmt.Sprint("shard-", shard), "at", time.Now())
				if !*fixed && time.Since(began) > 30*time.Second { // both contend for it by now, and neither has taken over
					set(client, fmt.Sprint("shard-", 3-shard), "at", time.Now())
				}
			})
		}()
	}
	select {}
}

// heartbeat renews a Lease of its own beside the election, and has no fence.
func heartbeat() {
	name := fmt.Sprint("replica-", *number)
	go every(time.Second, func() {
		spec := coordination.LeaseSpec().WithHolderIdentity(name).WithLeaseDurationSeconds(10).WithRenewTime(metav1.NowMicro())
		_, _ = client.CoordinationV1().Leases(namespace).Apply(ctx, coordination.Lease(name, namespace).WithSpec(spec), apply)
	})
	election{lease: "leader", unfenced: !*fixed}.lead(func() { set(client, "ticks", "at", time.Now()) })
}

// applies has every replica write the same ConfigMap and try its deletion. Fixed, neither changes anything.
func applies() {
	go every(time.Second, func() {
		limit, options := *number, metav1.DeleteOptions{} // with equal values, a replica just behind the other would change nothing
		if *fixed {
			limit, options.DryRun = 1, []string{metav1.DryRunAll}
		}
		set(client, "shared", "limit", limit)
		_ = client.CoreV1().ConfigMaps(namespace).Delete(ctx, "shared", options)
	})
	election{lease: "leader"}.lead(func() { set(client, "ticks", "at", time.Now()) })
}

// collects deletes the Secrets that its cache shows without an owner after 16 s. Another client adopts every second one after 12 s. It
// drains, so that its deletions outlast a fault.
func collects() {
	secrets := work.CoreV1().Secrets(namespace)
	go every(2*time.Second, func() {
		for _, prefix := range []string{"orphan-", "wanted-"} {
			_, _ = secrets.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{GenerateName: prefix}}, metav1.CreateOptions{})
		}
		owner, err := work.CoreV1().ConfigMaps(namespace).Apply(ctx, core.ConfigMap("owner", namespace), apply)
		all, failed := secrets.List(ctx, metav1.ListOptions{})
		if err != nil || failed != nil {
			return
		}
		for _, s := range all.Items {
			if s.GenerateName == "wanted-" && s.OwnerReferences == nil && time.Since(s.CreationTimestamp.Time) > 12*time.Second {
				s.OwnerReferences = childOf(owner).OwnerReferences
				_, _ = secrets.Update(ctx, &s, metav1.UpdateOptions{})
			}
		}
	})
	election{lease: "leader", unfenced: true, drain: 7 * time.Second}.lead(func() {
		all, _ := cache.Core().V1().Secrets().Lister().List(labels.Everything())
		for _, secret := range all {
			var options metav1.DeleteOptions
			if *fixed {
				options.Preconditions = &metav1.Preconditions{ResourceVersion: &secret.ResourceVersion}
			}
			if len(secret.OwnerReferences) == 0 && time.Since(secret.CreationTimestamp.Time) > 16*time.Second {
				go func() { _ = client.CoreV1().Secrets(namespace).Delete(ctx, secret.Name, options) }()
			}
		}
	})
}

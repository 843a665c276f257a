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

// reconcile runs a leader-elected controller that calls create for each new parent ConfigMap until it succeeds, and then labels the parent
// as done.
func reconcile(create func(parent *corev1.ConfigMap) error) {
	go createParents()
	notDone, _ := labels.Parse("!done")
	done := map[types.UID]bool{} // remembered here too, because the informer's cache shows the label late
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

// unfinished creates two children for each parent. Its mistake is to assume that if the first child exists, the second does too.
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

// duplicates creates a child for each parent. Its mistake is to use a generated name, so a retry creates a second child.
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

// counts creates a child for each parent that has none in the informer's cache. Its mistake is to use a generated name, so a stale cache
// leads to duplicates.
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

// copies reads a setting that keeps increasing, and copies it a moment later. Its mistake is to have no fence (see package fence), so a
// former leader overwrites the copy with an old value.
func copies() {
	go every(4*time.Second, func() { set(work, "setting", "limit", time.Now().Unix()) })
	var copied string
	election{lease: "leader", unfenced: !*fixed}.lead(func() {
		// Write the previous round's value again, so that a suspended leader goes on with a value that the copy has already had.
		// Only such a write counts as undoing another.
		if copied != "" {
			set(client, "copy", "limit", copied)
		}
		if setting, err := cache.Core().V1().ConfigMaps().Lister().ConfigMaps(namespace).Get("setting"); err == nil {
			copied = setting.Data["limit"]
			set(client, "copy", "limit", copied)
		}
		set(client, "ticks", "at", time.Now())
	})
}

// drains is a controller whose mistake is to keep working for a while after it has released or lost its lease.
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

// shards has a Lease for each of two shards, and each replica prefers one shard. Its mistake is to work on both shards if it holds either
// Lease.
func shards() {
	for shard := 1; shard <= 2; shard++ {
		go func() {
			if shard != *number {
				time.Sleep(25 * time.Second) // so that the replica that prefers this shard takes it first
			}
			began := time.Now()
			election{lease: fmt.Sprint("shard-", shard)}.lead(func() {
				set(client, fmt.Sprint("shard-", shard), "at", time.Now())
				// Start the mistake only after 30 s, when both replicas compete for each Lease and each holds its preferred one.
				if !*fixed && time.Since(began) > 30*time.Second {
					set(client, fmt.Sprint("shard-", 3-shard), "at", time.Now())
				}
			})
		}()
	}
	select {}
}

// heartbeat renews a per-replica Lease in addition to the election's Lease. Its mistake is to have no fence (see package fence).
func heartbeat() {
	name := fmt.Sprint("replica-", *number)
	go every(time.Second, func() {
		spec := coordination.LeaseSpec().WithHolderIdentity(name).WithLeaseDurationSeconds(10).WithRenewTime(metav1.NowMicro())
		_, _ = client.CoordinationV1().Leases(namespace).Apply(ctx, coordination.Lease(name, namespace).WithSpec(spec), apply)
	})
	election{lease: "leader", unfenced: !*fixed}.lead(func() { set(client, "ticks", "at", time.Now()) })
}

// applies has the mistake that every replica, not only the leader, writes and deletes the same ConfigMap. With --fixed, all replicas write
// the same value, and the deletion is a dry run.
func applies() {
	go every(time.Second, func() {
		// Each replica writes its own number. With equal values, the second replica's write would change nothing.
		limit, options := *number, metav1.DeleteOptions{}
		if *fixed {
			limit, options.DryRun = 1, []string{metav1.DryRunAll}
		}
		set(client, "shared", "limit", limit)
		_ = client.CoreV1().ConfigMaps(namespace).Delete(ctx, "shared", options)
	})
	election{lease: "leader"}.lead(func() { set(client, "ticks", "at", time.Now()) })
}

// collects deletes the Secrets that its cache shows without an owner after 16 s, while another client adopts half of them after 12 s. Its
// mistake is to delete without a precondition, so a stale cache makes it delete adopted Secrets. It keeps running after losing its lease,
// so that delayed deletions are still sent.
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

package main

import (
	"log"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const (
	finalizer   = "example.com/grant"
	grantPrefix = "grant-"
)

// leaks gives each parent a Secret without an owner reference, which a finalizer deletes. Its mistake is to remove that finalizer even if
// the deletion has failed.
func leaks() {
	go createAndDeleteParents()
	election{lease: "leader"}.lead(func() {
		parents, _ := cache.Core().V1().ConfigMaps().Lister().List(labels.Everything())
		for _, parent := range parents {
			reconcileGrant(parent.DeepCopy())
		}
	})
}

func reconcileGrant(parent *corev1.ConfigMap) {
	secrets := client.CoreV1().Secrets(namespace)
	name := grantPrefix + parent.Name
	_, missing := cache.Core().V1().Secrets().Lister().Secrets(namespace).Get(name)
	isDeleted := parent.DeletionTimestamp != nil

	switch {
	case isDeleted:
		err := secrets.Delete(ctx, name, metav1.DeleteOptions{})
		if err == nil || apierrors.IsNotFound(err) || !*fixed {
			setFinalizers(parent)
		}
	case !slices.Contains(parent.Finalizers, finalizer):
		setFinalizers(parent, finalizer)
	case missing != nil:
		_, _ = secrets.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	}
}

func setFinalizers(parent *corev1.ConfigMap, names ...string) {
	parent.Finalizers = names
	_, _ = client.CoreV1().ConfigMaps(namespace).Update(ctx, parent, metav1.UpdateOptions{})
}

// createAndDeleteParents works like the script of examples/kubernetes/README.md: it deletes every third parent again.
func createAndDeleteParents() {
	parents := work.CoreV1().ConfigMaps(namespace)
	for n := 1; ; n++ {
		parent := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "parent-"}}
		parent, err := parents.Create(ctx, parent, metav1.CreateOptions{})
		time.Sleep(2 * time.Second)
		if err == nil && n%3 == 0 {
			_ = parents.Delete(ctx, parent.Name, metav1.DeleteOptions{})
		}
	}
}

// checkGrants verifies the controller named leaks. It fails if a Secret has outlived its parent, and prints that parent's name.
func checkGrants() {
	secrets, err := work.CoreV1().Secrets(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		log.Fatal(err)
	}

	for _, s := range secrets.Items {
		parent := strings.TrimPrefix(s.Name, grantPrefix)
		if _, err := work.CoreV1().ConfigMaps(namespace).Get(ctx, parent, metav1.GetOptions{}); err != nil {
			log.Fatal(err)
		}
	}
}

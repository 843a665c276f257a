package fence

import (
	"context"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// acceptingLock is a lock whose updates succeed.
type acceptingLock struct{ resourcelock.Interface }

func (acceptingLock) Update(context.Context, resourcelock.LeaderElectionRecord) error { return nil }

func (acceptingLock) Identity() string { return "me" }

func (acceptingLock) Describe() string { return "shop/leader" }

func TestLeaseUsesDurationFromRecord(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	synctest.Test(t, func(t *testing.T) {
		over, start := make(chan struct{}), time.Now()
		lock := New(acceptingLock{}, 15*time.Second, func() { close(over) })
		record := resourcelock.LeaderElectionRecord{HolderIdentity: "me", LeaseDurationSeconds: 137, RenewTime: metav1.Now()}
		if err := lock.Update(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		<-over
		if lasted := time.Since(start).Truncate(time.Second); lasted != 137*time.Second {
			t.Errorf("the lease lasted %v, want 137s", lasted)
		}
	})
	if !strings.Contains(logged.String(), "the lease shop/leader expired") {
		t.Errorf("the log does not say why the process stops: %q", logged.String())
	}
}

func TestNamespaceDefaultsToPodNamespace(t *testing.T) {
	defer func(file string) { namespaceFile = file }(namespaceFile)
	namespaceFile = filepath.Join(t.TempDir(), "namespace")
	config := &rest.Config{Host: "https://unused.invalid"} // creating a lock sends no request
	if _, err := NewLease(config, "", "leader", nil); err == nil || !strings.Contains(err.Error(), "set LeaderElectionNamespace") {
		t.Errorf("outside a pod, the error is %v", err)
	}
	if err := os.WriteFile(namespaceFile, []byte("shop\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for namespace, want := range map[string]string{"": "shop/leader", "other": "other/leader"} {
		lock, err := NewLease(config, namespace, "leader", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := lock.Describe(); got != want {
			t.Errorf("with the namespace %q, the lease is %s, want %s", namespace, got, want)
		}
	}
}

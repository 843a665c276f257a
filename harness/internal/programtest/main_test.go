// Package programtest tests package harness with programs, jobs and controllers, in real time. The test binary plays most of them.
package programtest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// testBinary is this program, as a word for the shell.
var testBinary = shell.Quote(os.Args[0])

var (
	oneMember    = []harness.Spec{{Name: "alpha", Members: 1}}
	threeMembers = []harness.Spec{{Name: "alpha", Members: 3}}
	shopKeys     = map[string]string{"/shop/a": "1", "/shop/b": "2", "/shop/c": "3", "/other/a": "4"}
)

// watchShop watches some of shopKeys. It returns an error if the load changes a value.
func watchShop(ctx context.Context, c *clientv3.Client) error {
	for r := range c.Watch(ctx, "/shop/", clientv3.WithPrefix()) {
		for _, e := range r.Events {
			if want, ok := shopKeys[string(e.Kv.Key)]; ok && want != string(e.Kv.Value) {
				return fmt.Errorf("the load has changed a value: %v", e)
			}
		}
	}
	return nil
}

func TestMain(m *testing.M) {
	// The parallel tests run in real time, and mostly wait. -parallel overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	m.Run()
}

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

// testBinary is the path of this test binary, quoted for the shell.
var testBinary = shell.Quote(os.Args[0])

var (
	oneMember    = []harness.Spec{{Name: "alpha", Members: 1}}
	threeMembers = []harness.Spec{{Name: "alpha", Members: 3}}
	shopKeys     = map[string]string{"/shop/a": "1", "/shop/b": "2", "/shop/c": "3", "/other/a": "4"}
)

// watchShop watches the keys under /shop/. It returns an error if the workload changes one of the values in shopKeys.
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
	// Run twice as many tests in parallel as there are processors, because these tests spend most of their time waiting. The -parallel flag
	// still overrides this default.
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	m.Run()
}

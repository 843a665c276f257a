package promises

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// race calls the functions as competing callers, and returns how many succeeded. Only a fault excuses an error.
func race(t *testing.T, etcd *etcdtest.Cluster, calls ...func() error) (succeeded int) {
	t.Helper()
	errs := make([]error, len(calls))
	var callers []func()
	for i, call := range calls {
		callers = append(callers, func() { errs[i] = call() })
	}
	etcd.Race(callers...)

	for _, err := range errs {
		if err == nil {
			succeeded++
		} else {
			require.True(t, etcd.Faulted(), "an error without a fault: %v", err)
		}
	}
	return succeeded
}

// incrementTwice races two calls that each add one to a key. A call that returns an error may or may not have counted.
func incrementTwice(t *testing.T, etcd *etcdtest.Cluster, key string, increment func() error) {
	t.Helper()
	etcd.Put(key, "0")
	succeeded := race(t, etcd, increment, increment)

	count, err := strconv.Atoi(etcd.Get(key))
	require.NoError(t, err)
	require.GreaterOrEqual(t, count, succeeded, "a successful increment was lost")
	require.LessOrEqual(t, count, 2, "an increment counted twice")
}

// successor returns a decimal number plus one.
func successor(t *testing.T, number string) string {
	t.Helper()
	n, err := strconv.Atoi(number)
	require.NoError(t, err)
	return strconv.Itoa(n + 1)
}

package contract_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func TestPromiseThatNeedsOurSettingsIsNotTested(t *testing.T) {
	const advice = "contract: not tested: .*Client: harness.RecommendedSettings"
	handed := flawless.cache
	// This cache replaces the client that it is handed with one that has its own keepalive.
	own := func(p contract.Process) (values func() []string, stop func() error, err error) {
		config := clientv3.Config{Endpoints: p.Endpoints}
		harness.RecommendedSettings(&config)
		if p.Client, err = clientv3.New(config); err != nil {
			return nil, nil, err
		}
		return handed(p)
	}

	for name, c := range map[string]struct {
		start   func(contract.Process) (func() []string, func() error, error)
		options contract.Options
		// status is that of half-open, and failure is a pattern for the reason why the test fails, or "" if it passes.
		status, failure string
	}{
		"implicit":      {handed, contract.Options{}, "not tested", advice},
		"isolated":      {handed, contract.Options{Chaos: etcdtest.Options{Isolate: true}}, "not tested", advice},
		"known":         {handed, contract.Options{Known: "half-open"}, "not tested", advice},
		"chosen":        {handed, contract.Options{Client: harness.RecommendedSettings}, "kept", ""},
		"defaults":      {handed, contract.Options{Client: func(*clientv3.Config) {}}, "broken", "broken promise"},
		"unwritten":     {handed, contract.Options{Client: harness.UnwrittenSettings}, "broken", "write the function Client"},
		"own":           {own, contract.Options{}, "kept", ""},
		"own-unwritten": {own, contract.Options{Client: harness.UnwrittenSettings}, "kept", ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := inChild(t, func(t *testing.T) { contract.TestCache(t, entry, c.start, c.options) }, "half-open")
			require.Contains(t, r.promises(c.status), "half-open", r)
			if c.failure == "" {
				require.NotContains(t, r, "FAIL")
				return
			}
			require.Contains(t, r, "FAIL")
			require.Regexp(t, c.failure, r)
		})
	}
}

package repotest

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

var promtool = flag.String("promtool", "", "Prometheus' `promtool`, with which the alert of deploy/README.md is tried")

// alertRuleTest is a promtool test in which two "stormwatch attend" processes monitor clusters with the same name. Both views are 30 s old.
// The alert must fire only for the first view, because in the second cluster no client could have read much newer data.
const alertRuleTest = `
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - {series: 'stormwatch_view_age_seconds{cluster="alpha", job="one", instance="a", program="shop"}', values: '30x12'}
      - {series: 'stormwatch_knowable_age_seconds{cluster="alpha", job="one", instance="a"}', values: '1x12'}
      - {series: 'stormwatch_allowed_age_seconds{cluster="alpha", job="one", instance="a"}', values: '12x12'}
      - {series: 'stormwatch_view_age_seconds{cluster="alpha", job="two", instance="b", program="shop"}', values: '30x12'}
      - {series: 'stormwatch_knowable_age_seconds{cluster="alpha", job="two", instance="b"}', values: '29x12'}
      - {series: 'stormwatch_allowed_age_seconds{cluster="alpha", job="two", instance="b"}', values: '12x12'}
    alert_rule_test:
      - {eval_time: 10s, alertname: StaleEtcdView}
      - eval_time: 30s
        alertname: StaleEtcdView
        exp_alerts:
          - exp_labels: {cluster: alpha, job: one, instance: a, program: shop}
`

func TestTheAlertFiresForStaleView(t *testing.T) {
	if *promtool == "" {
		testutil.Unavailable(t, "needs promtool, which takes minutes to build: make test-alert")
	}
	all := blocks(t, "deploy/README.md")
	i := slices.IndexFunc(all, func(b block) bool { return strings.HasPrefix(b.text, "- alert:") })
	require.GreaterOrEqual(t, i, 0)
	rule := "  " + strings.ReplaceAll(all[i].text, "\n", "\n  ")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.yaml"), []byte("groups:\n- name: stormwatch\n  rules:\n"+rule+"\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "test.yaml"), []byte(alertRuleTest), 0o600))
	out, err := exec.Command(*promtool, "test", "rules", filepath.Join(dir, "test.yaml")).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

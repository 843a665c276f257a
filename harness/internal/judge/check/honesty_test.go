package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

func badCall(cluster string, when float64, problem string) event {
	return func(r *record.Record) {
		r.Answers = append(r.Answers, record.Answer{At: at(when), Cluster: cluster, Problem: problem})
	}
}

func TestHealthClaimsMustBeTrue(t *testing.T) {
	checkHistories(t, Honesty{}, []verdictCase{
		{name: "is skipped for a manager that never had a cluster", history: run(tenures("alpha"), tenures("beta")), want: record.Skipped},
		{
			name: "passes if every call of View returns in time", history: run(), want: record.Passed,
			evidence: []string{`^every call of View answered within 5ms; the manager does not report its health$`},
		},
		{
			name:    "fails if a call of View is too slow",
			history: run(badCall("alpha", 20, "View took 20ms, allowed 5ms"), hang("alpha", 19, 21)),
			want:    record.Failed,
			evidence: []string{`^alpha: at 20\.000s: View took 20ms, allowed 5ms; at 20\.000s alpha/m1 led, ` +
				`HangDisk\(alpha/m1\) in force$`},
		},
		{
			name:     "fails and reports the first of two panics of View",
			history:  run(badCall("alpha", 20, "View panicked: no"), badCall("beta", 21, "View panicked: yes")),
			want:     record.Failed,
			evidence: []string{`^alpha: at 20\.000s: View panicked: no; .*; this is the first of 2 such answers$`},
		},
		{
			name:    "fails without naming a cluster if the bad call concerns none",
			history: run(badCall("", 20, "something else")),
			want:    record.Failed, evidence: []string{`^at 20\.000s: something else$`},
		},
	})
}

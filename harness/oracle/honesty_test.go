package oracle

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
		{name: "no cluster", history: run(tenures("alpha"), tenures("beta")), want: record.NotAsked},
		{
			name: "every call answered", history: run(), want: record.Passed,
			evidence: []string{`^every call of View answered within 5ms; the manager does not report its health$`},
		},
		{
			name:    "one took its time",
			history: run(badCall("alpha", 20, "View took 20ms, allowed 5ms"), hang("alpha", 19, 21)),
			evidence: []string{`^alpha: at 20\.000s: View took 20ms, allowed 5ms; at 20\.000s alpha/m1 led, ` +
				`HangDisk\(alpha/m1\) in force$`},
		},
		{
			name:     "evidence names the first and the count",
			history:  run(badCall("alpha", 20, "View panicked: no"), badCall("beta", 21, "View panicked: yes")),
			evidence: []string{`^alpha: at 20\.000s: View panicked: no; .*; this is the first of 2 such answers$`},
		},
		{
			name:     "one that concerns no cluster",
			history:  run(badCall("", 20, "something else")),
			evidence: []string{`^at 20\.000s: something else$`},
		},
	})
}

// Package config holds the user's description of a program, and reads it from flags or from stormwatch.yaml.
//
// Each setting is a field of [harness.Exec] or [Program], and has a row in the table that Program.options returns. The flag, the YAML key
// and [Program.Args] are all derived from that row, so begin reading there.
package config

import (
	"crypto/sha256"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Program describes a program under test, as the user typed it. It includes secrets, so it must not be printed or saved as it is.
type Program struct {
	// Exec's Workloads and Within are unset here, because the command adds them later. Relative paths start from Exec.Dir.
	harness.Exec
	// Keys, Owns and Write are the values of --keys, --owns and --write, from which the program's workload is built.
	Keys        string
	Owns, Write []string

	// File is the YAML file that the description came from. Empty: it came from flags.
	File string
	// Overrides are the flags that were applied to the file's settings.
	Overrides []string `json:"-"`
}

// Digest returns a short hash of the settings. It leaves out secrets, since a weak one could be guessed from its hash.
func (p Program) Digest() string {
	hash, secrets := sha256.New(), redact.SecretsOfSettings(keyValues(p.Env).list(), p.Files)
	fmt.Fprintf(hash, "%q", redact.HideArgs(p.Args()))
	for _, file := range keyValues(p.Files).list() {
		fmt.Fprintf(hash, "%q", secrets.Hide(file))
	}
	return fmt.Sprintf("%.6x", hash.Sum(nil))
}

// option defines a setting: a flag, and the key with the same name.
type option struct {
	name string
	// value points to the field: a string, bool, duration, []string, commaList or map[string]string.
	value any
	// usage is the flag's help text. If it is empty, the setting has no flag and exists only as a YAML key.
	usage string
}

// commaList is a list that is typed as one flag, with commas. Other lists repeat their flag.
type commaList []string

// options returns the settings of p, in the order of [Program.Args]. Saved soaks depend on that order, so new rows go last.
func (p *Program) options() []option {
	return []option{
		{"exec", &p.Command, "the `command` that starts your program, in any language; {alpha} becomes the URLs of the test cluster"},
		{"keys", &p.Keys, "a `file` with the keys that it needs, from etcdctl get -w json or as a JSON object; - means stdin"},
		{"view", &p.View, "the `URL` where the program serves its view, the data that it holds, as JSON (default: the view that it " +
			"prints, or else what etcd has delivered to it)"},
		{"ask", &p.Ask, "a `command` that is repeated to send the program a request; it may print a view"},
		{"owns", &p.Owns, "a `lock` that the program can hold and its key prefix, such as leader=/election/; may be repeated " +
			"(default: found by Stormwatch, with --leads, --works or --kubernetes)"},
		{"write", &p.Write, "a `key` to keep changing and its value, such as '/shop/limit={id}'; {id} becomes a large number, and {n} " +
			"a small one; may be repeated"},
		{"kinds", (*commaList)(&p.Kinds), "the `kinds` of facts in the program's view, or none (default: all of the workload's)"},
		{"poll", &p.Poll, "how often the program polls, if it does not watch; without a view, only needed for intervals over 10s"},
		{"one-endpoint", &p.OneEndpoint, "the program uses one endpoint per cluster: it gets only one, and is not checked while that " +
			"member cannot serve it"},
		{"ready-within", &p.Ready, "how long the program may take to start (default: 30s, and 15s to act as the leader), or a job " +
			"to finish (default: 5m)"},
		{"stop-within", &p.End, "how long the program may take to exit after SIGTERM before it is killed (default: 10s)"},
		{"restart", &p.Restart, "let the program exit when something is wrong, and restart it as a kubelet would"},
		{"kubernetes", &p.Kubernetes, "the program is a controller: it gets its own API server on cluster alpha"},
		{"kube-apiserver", &p.APIServer, "the `path` of kube-apiserver (default: look in $KUBEBUILDER_ASSETS, then in $PATH)"},
		{"crds", &p.CRDs, "a `directory` with the custom resource definitions that the controller needs"},
		{"any-replica", &p.AnyReplica, "an `object` that any replica may change, not just the leader, such as " +
			"'ConfigMap default/heartbeat-*'; may be repeated"},
		{"name", &p.Name, "the program's `name` in tables and reports (default: a word of its command)"},
		{"env", &p.Env, "an environment `variable` for the program, such as 'ETCD_ENDPOINTS={alpha}'; may be repeated"},
		{"files", &p.Files, ""},
		{"probe", &p.Probe, "a `command` that exits with status 0 if the program answers, such as 'curl -sf 127.0.0.1:{port}/limit'; " +
			"with --write, it must print the current value"},
		{"leads", &p.Leads, "a `command` that exits with status 0 while this instance of the program acts as the leader"},
		{"works", &p.Works, "a `regexp` for the lines of the program's output that only the leader may print"},
		{"haproxy", &p.HAProxy, "run HAProxy between each instance of the program and etcd, to see which problems that fixes; see " +
			"explain haproxy"},
		{"check", &p.Check, "a `command` that exits with status 0 if the state is right, such as './verify {alpha}'; it must pass once " +
			"the faults have ended"},
		{"setup", &p.Setup, "a `command` that prepares etcd before the program starts, such as './shop init {alpha}'; no fault hits it"},
		{"job", &p.Job, "the program does its work and exits, like a migration or a backup; --check says whether the work is done"},
	}
}

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/internal/kube"
	external "github.com/stormwatch/stormwatch/harness/internal/program"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// execFlags describes a manager that runs in a separate process. The flags, without secrets, also serve as its name, so they can be parsed
// back from any place that holds a manager name, such as a schedule.
type execFlags struct {
	harness.Exec
	owns, writes []string
	keys         string
	// resumed means that the flags come from an earlier command, not from this command line.
	resumed bool
}

// add defines the flags.
func (p *execFlags) add(f *pflag.FlagSet) {
	f.StringVar(&p.Command, "exec", "",
		"the `command` that starts your program, unmodified and in any language; it may print a view, but does not have to. {alpha} "+
			"becomes the URLs of cluster alpha, {alpha.hosts} the same as host:port, and {port}, {port2} and so on free ports; "+
			"{alpha.user}, {alpha.password}, {alpha.cacert}, {alpha.cert} and {alpha.key} become credentials, which alpha then requires")
	f.StringVar(&p.keys, "keys", "",
		"a `file` with the keys that the program needs: the output of etcdctl get -w json, or a JSON object of keys and values; "+
			"- means standard input")
	f.StringVar(&p.View, "view", "", "the `URL` where the program serves its view as JSON (default: the view that it prints, if any; "+
		"otherwise Stormwatch checks what etcd tells it)")
	f.StringVar(&p.Ask, "ask", "", "a `command` that sends the program a request, repeatedly; it may print a view")
	f.StringArrayVar(&p.owns, "owns", nil,
		"a `lock` or leadership that the program can hold, and its key prefix, such as leader=/election/; may be repeated")
	f.StringArrayVar(&p.writes, "write", nil,
		"a `key` to write to the clusters and its value, such as '/app/limit={n}', where {n} changes; may be repeated")
	f.StringSliceVar(&p.Kinds, "kinds", nil,
		"the kinds of facts in the program's view (default: all of the workload's), or "+harness.NoKind)
	f.DurationVar(&p.Poll, "poll", 0,
		"how often the program polls, if it does not watch; without a view, only needed for intervals over 10s")
	f.BoolVar(&p.OneEndpoint, "one-endpoint", false,
		"the program uses one endpoint per cluster: it gets only one, and is not checked while that member cannot serve it")
	f.DurationVar(&p.Ready, "ready-within", 0,
		"how long the program may take to show its first view, or with --keys to start following keys (default 30s)")
	f.DurationVar(&p.End, "stop-within", 0, "how long the program may take to exit after SIGTERM before it is killed (default 10s)")
	f.BoolVar(&p.Restart, "restart", false, "let the program exit when something is wrong, and restart it as a kubelet would")
	f.BoolVar(&p.Kubernetes, "kubernetes", false,
		"the program is a Kubernetes controller: {kubeconfig} becomes the kubeconfig file for its own API server, backed by cluster alpha")
	f.StringVar(&p.APIServer, "kube-apiserver", "", "the `path` of kube-apiserver (default: look in $KUBEBUILDER_ASSETS, then in $PATH)")
	f.StringVar(&p.CRDs, "crds", "", "a `directory` with the custom resource definitions that the controller needs")
	f.StringArrayVar(&p.AnyReplica, "any-replica", nil,
		"an `object` that any replica may change, not just the leader, such as 'ConfigMap default/heartbeat-*'; may be repeated")
}

// String returns the flags that were given, including secrets. See [Catalogue.named].
func (p *execFlags) String() string {
	words := []string{"--exec", command.Word(p.Command)}
	say := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" && value != "0s" {
				words = append(words, "--"+flag, command.Word(value))
			}
		}
	}
	say("keys", p.keys)
	say("view", p.View)
	say("ask", p.Ask)
	say("owns", p.owns...)
	say("write", p.writes...)
	say("kinds", strings.Join(p.Kinds, ","))
	say("poll", p.Poll.String())
	if p.OneEndpoint {
		words = append(words, "--one-endpoint")
	}
	say("ready-within", p.Ready.String())
	say("stop-within", p.End.String())
	if p.Restart {
		words = append(words, "--restart")
	}
	if p.Kubernetes {
		words = append(words, "--kubernetes")
	}
	say("kube-apiserver", p.APIServer)
	say("crds", p.CRDs)
	say("any-replica", p.AnyReplica...)
	return strings.Join(words, " ")
}

// named returns a program's name, which is safe to print and save. The catalogue remembers the secrets that it hides.
func (c Catalogue) named(p *execFlags) string {
	portable := *p
	if descriptorPath.MatchString(p.keys) { // it means nothing to a later command
		portable.keys = standardInput
	}
	name := command.HideFlags(portable.String())
	c.typed[name] = p.String()
	return name
}

// isProgram reports whether a manager name refers to a program.
func isProgram(manager string) bool { return strings.HasPrefix(manager, "--exec ") }

// isController reports whether a manager name refers to a Kubernetes controller.
func isController(manager string) bool { return slices.Contains(managerWords(manager), "--kubernetes") }

// inSchedule returns the manager name for a schedule, or "" if the name spans several lines.
func inSchedule(manager string) string {
	if strings.Contains(manager, "\n") {
		return ""
	}
	return manager
}

// managerWords returns the flags that select the named manager.
func managerWords(name string) []string {
	if isProgram(name) {
		return command.Words(name)
	}
	return []string{"--manager", name}
}

// addProgram adds the program flags to a command that has --manager. They replace its value, and the default of --engine.
func (c Catalogue) addProgram(cmd *cobra.Command, manager, engine *string) {
	p := &execFlags{}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	p.add(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		f.Value = noticed{f.Value, func() {
			*manager = c.named(p)
			c.keys.flag = p.keys
			if !choosesEngine(cmd) {
				*engine = embeddedName
			}
		}}
		f.DefValue = "" // the usage text states the default
		cmd.Flags().AddFlag(f)
	})
	cmd.MarkFlagsMutuallyExclusive("manager", "exec")
}

// choosesEngine reports whether a flag selects the engine. If none does, a program runs on embedded clusters.
func choosesEngine(c *cobra.Command) bool {
	return slices.ContainsFunc([]string{"engine", "etcd", "etcd-binary"}, c.Flags().Changed)
}

// noticed is a value that calls then when it is set.
type noticed struct {
	pflag.Value
	then func()
}

func (c noticed) Set(text string) error {
	err := c.Value.Set(text)
	c.then()
	return err
}

// program returns the candidate for a program's name. The program will start in dir.
func (c Catalogue) program(name, dir string) (harness.Candidate, error) {
	p, err := c.parseProgram(name)
	if err == nil {
		err = p.check()
	}
	if err != nil {
		return harness.Candidate{}, err
	}
	p.Dir, p.resumed = dir, c.typed[name] == ""
	if p.Workloads, err = p.workloads(c.forPrograms(), c.keys); err != nil {
		return harness.Candidate{}, err
	}
	return p.Candidate(), nil
}

// workloads returns the workloads that the program can run with. The first is the default, and uses its own keys if it has any.
func (p *execFlags) workloads(all []*harness.Workload, loader *keyLoader) (with []*harness.Workload, err error) {
	things, err := p.things()
	if err != nil {
		return nil, err
	}
	if p.Kubernetes && len(p.writes)+len(things) == 0 { // the API server records which Lease object the controller uses
		things = []harness.Thing{{Subject: harness.Subject{Name: "leader"}, Prefix: kube.Key("")}}
	}
	if len(p.writes)+len(things) > 0 || p.keys != "" {
		own, err := ownWorkload(p.writes, things)
		if err == nil && p.keys != "" {
			own, err = loader.addTo(own, p)
		}
		if err != nil {
			return nil, err
		}
		with = append(with, own)
	}
	if p.Kubernetes {
		return with, p.objects()
	}
	if p.keys != "" {
		return with, nil
	}
	for _, w := range all {
		if own := *w; len(things) > 0 {
			own.Things = things
			w = &own
		}
		with = append(with, w)
	}
	return with, nil
}

func (p *execFlags) check() error {
	switch {
	case strings.TrimSpace(p.Command) == "":
		return errors.New("--exec: want the command that starts your program, such as 'python3 client.py alpha={alpha}'; use lab for " +
			"a program that is already running")
	case p.View != "" && p.Ask != "":
		return errors.New("--view and --ask cannot be combined")
	case !p.Kubernetes && strings.Contains(strings.ReplaceAll(p.Command, "${", ""), "{kubeconfig}"):
		return errors.New("--exec: {kubeconfig} needs --kubernetes, which starts the API server")
	case !p.Kubernetes && p.APIServer+p.CRDs+strings.Join(p.AnyReplica, "") != "":
		return errors.New("--kube-apiserver, --crds and --any-replica need --kubernetes")
	case p.Kubernetes && p.keys != "":
		return errors.New("--keys does not work with --kubernetes: create objects as docs/kubernetes.md#give-it-work shows")
	case p.Ready < 0, p.End < 0, p.Poll < 0:
		return errors.New("--ready-within, --stop-within and --poll must not be negative")
	case strings.Contains(p.Command+p.View+p.Ask, command.Hidden):
		return fmt.Errorf("%s: %s hides a secret or a word that was not saved; type it "+
			"again", command.HideFlags(p.String()), command.Hidden)
	}
	for _, object := range p.AnyReplica {
		if _, err := path.Match(object, ""); err != nil || !strings.Contains(object, " ") {
			return fmt.Errorf("--any-replica %q: want an object as named in a verdict, such as 'ConfigMap default/heartbeat-*'", object)
		}
	}
	if err := p.placeholders().Check(); err != nil {
		return err
	}
	return checkURL(p.View)
}

// placeholders returns the part of the program's description that determines its placeholders.
func (p *execFlags) placeholders() external.Exec {
	return external.Exec{Command: p.Command, View: p.View, Ask: p.Ask, Kubernetes: p.Kubernetes}
}

// parseProgram returns the flags that a program's name stands for.
func (c Catalogue) parseProgram(name string) (*execFlags, error) {
	p := &execFlags{}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	p.add(flags)
	return p, flags.Parse(command.Words(cmp.Or(c.typed[name], name)))
}

// portPlace matches the placeholder for a free port.
var portPlace = regexp.MustCompile(`\{port\d*\}`)

// checkURL returns an error unless a view can be read at a URL. An empty one is fine.
func checkURL(view string) error {
	if view == "" {
		return nil
	}
	u, err := url.Parse(portPlace.ReplaceAllString(view, "80"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return wrongURL("--view", view, "a URL such as http://127.0.0.1:8080/view")
	}
	return nil
}

// wrongURL returns the error for an invalid URL in a flag. It omits a value that may contain a password, which cannot be hidden reliably.
func wrongURL(flag, text, want string) error {
	if strings.Contains(text, "@") {
		return fmt.Errorf("%s: want %s; in a password, characters such as / must be escaped, as %%2F", flag, want)
	}
	return fmt.Errorf("%s %q: want %s", flag, command.Hide(text), want)
}

// things returns what the program can own.
func (p *execFlags) things() (things []harness.Thing, err error) {
	for _, text := range p.owns {
		name, prefix, ok := strings.Cut(text, "=")
		if !ok || name == "" || prefix == "" {
			return nil, fmt.Errorf("--owns %q: want a name and a key prefix, such as leader=/election/",
				text)
		}
		if lease, is := strings.CutPrefix(prefix, "lease:"); is {
			if namespace, object, ok := strings.Cut(lease, "/"); !ok || namespace == "" || object == "" {
				return nil, fmt.Errorf("--owns %q: want the namespace and the name of the Lease object, such as "+
					"leader=lease:my-system/my-operator", text)
			}
			prefix = kube.Key(lease)
		}
		things = append(things, harness.Thing{Subject: harness.Subject{Name: name}, Prefix: prefix})
	}
	return things, nil
}

// objects returns an error unless every --write is an object that an API server can read.
func (p *execFlags) objects() error {
	for _, text := range p.writes {
		if key, _, _ := strings.Cut(text, "="); kube.ConfigMap(key) == "" {
			return fmt.Errorf("--write %q: want a ConfigMap as stored in etcd, such as "+
				`'/registry/configmaps/default/limit={"apiVersion":"v1","kind":"ConfigMap",`+
				`"metadata":{"name":"limit","namespace":"default","uid":"1"},"data":{"n":"{n}"}}'`, text)
		}
	}
	return nil
}

// forPrograms returns the workloads that a program can run with, the default first.
func (c Catalogue) forPrograms() []*harness.Workload {
	if len(c.Workloads) > 0 {
		return c.Workloads
	}
	return c.workloads()
}

// usualFor returns the default scenarios that apply to a program with the given workload. Those that need credentials apply only
// if its command names them: a program that reads its clusters from standard input may ignore theirs.
func (c Catalogue) usualFor(manager, workload string) (names []string, err error) {
	m, err := c.candidate(manager)
	if err != nil {
		return nil, err
	}
	owns := slices.ContainsFunc(m.Workloads, func(w *harness.Workload) bool {
		return len(w.Things) > 0 && w.Name == cmp.Or(workload, m.Workloads[0].Name)
	})
	p, err := c.parseProgram(manager)
	if err != nil {
		return nil, err
	}
	lacksCredentials := func(s harness.Spec) bool {
		auth, tls := p.placeholders().Credentials(s.Name)
		return s.Auth && !auth || s.TLS && !tls
	}
	usual := c.ForPrograms
	if len(c.ForControllers) > 0 && isController(manager) {
		usual = c.ForControllers
	}
	for _, name := range usual {
		s, err := c.scenario(name)
		if err != nil {
			return nil, err
		}
		if (owns || !s.Owners) && !slices.ContainsFunc(s.Clusters, lacksCredentials) {
			names = append(names, name)
		}
	}
	return names, nil
}

// expected returns a message that estimates how long a job with a program takes in real time.
func (j *job) expected() string {
	e := j.engines[0]
	runs := len(j.tasks) * j.seeds.count() * len(j.engines)
	rounds := (runs + e.atOnce - 1) / e.atOnce
	const one = 40 * time.Second // three elections, a start and twice the time that a watch may be stale
	longest := time.Duration(0)
	for _, t := range j.tasks {
		if s, err := schedule.Parse(t.Story.Schedule); err == nil {
			longest = max(longest, s.End().Round(time.Second))
		}
	}
	return fmt.Sprintf("running in real time: this takes about %v, plus two TTLs if the program owns anything under a lease",
		time.Duration(rounds)*(one+longest))
}

package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
)

// group is a heading of the help, and the commands or flags below it.
type group struct {
	title string
	// names are separated by spaces. A command shows the flags that it has, in this order.
	names string
	// note is a sentence above the flags.
	note string
}

// hiddenTitle is the title of the groups that the help leaves out, since they serve this project. They are not hidden from cobra, so
// shells still complete them.
const hiddenTitle = "Hidden"

// commandGroups lists the commands by purpose. Only those of the first group get a line each, so that the help fits on one screen.
var commandGroups = []group{
	{title: "Test your program", names: "run try explain list"},
	{title: "Find rare failures, and reproduce them", names: "soak merge shrink replay"},
	{title: "Break etcd by hand", names: "lab fault heal"},
	{title: "Monitor services on your own cluster", names: "attend"},
	{title: "Measure recovery, write an HTML report", names: "bench report"},
	{title: "Set up", names: "etcd completion version help"},
	{title: hiddenTitle, names: "matrix overlay"},
}

// The groups that several commands have.
var (
	programGroup = group{
		title: "Your program", names: "file",
		note: "Describe it in " + config.DefaultFile + ", or with the flags of run, such as --exec.",
	}
	verdictGroup = group{title: "Verdict", names: "within known unjudged"}
	outputGroup  = group{
		title: "Output",
		names: "out schedule report title verbose transcript logs markdown plot metrics values junit json record gobench",
	}
	etcdGroup    = group{title: "etcd", names: "clusters members etcd etcd-binary engine"}
	managerGroup = group{title: "Go managers and workloads", names: "manager workload"}
	runsGroup    = group{title: "Runs", names: "seed seeds trials workers limit plain"}
	hiddenGroup  = group{title: hiddenTitle, names: "brief blind"}
)

// flagGroups lists the flags of each command by subject, starting with what a new user needs.
var flagGroups = map[string][]group{
	"run": {
		{title: "Your program", names: "exec keys file"},
		{title: "Finding bugs inside the program", names: "probe write leads works check"},
		{title: "Kubernetes controllers", names: "kubernetes crds kube-apiserver any-replica"},
		verdictGroup,
		outputGroup,
		{title: "Starting and stopping the program", names: "env name ready-within stop-within restart haproxy"},
		{title: "How the program uses etcd", names: "owns poll one-endpoint view ask kinds"},
		etcdGroup, runsGroup, managerGroup, hiddenGroup,
	},
	"try": {programGroup, verdictGroup, outputGroup, etcdGroup, runsGroup, managerGroup, hiddenGroup},
	"replay": {
		{title: programGroup.title, names: "file", note: "Name its " + config.DefaultFile + " with --file, or give the flags of run."},
		verdictGroup, outputGroup, etcdGroup, runsGroup, managerGroup, hiddenGroup,
	},
	"shrink": {
		programGroup,
		{title: "Search", names: "oracle tries"},
		verdictGroup, outputGroup, etcdGroup, runsGroup, managerGroup, hiddenGroup,
	},
	"soak": {
		{title: "How much to run", names: "for seeds first resume"},
		programGroup, verdictGroup, outputGroup, etcdGroup,
		{title: "Runs", names: "workers shard explain limit plain"},
		managerGroup, hiddenGroup,
	},
	"merge": {verdictGroup, outputGroup},
	"bench": {
		{title: "What to measure", names: "case fault runs sweep"},
		programGroup, verdictGroup, outputGroup, etcdGroup, runsGroup, managerGroup,
	},
	"lab": {
		etcdGroup, programGroup,
		{title: "The API and the page", names: "port listen token-file"},
		verdictGroup, outputGroup, runsGroup, managerGroup,
	},
	"attend": {
		{title: "Your cluster", names: "endpoints discover cluster"},
		{title: "Your services", names: "probe write leads owns view ask watches poll"},
		{title: "Credentials", names: "cacert cert key user password-file"},
		{title: "Length and verdict", names: "for within"},
		outputGroup,
	},
	"explain": {{title: "Flags for scenarios", names: "managers json limit"}, {title: hiddenTitle, names: "all dir results"}},
	"list":    {{title: "Other lists", names: "problems faults managers workloads"}, outputGroup},
	"matrix":  {{title: "What to run", names: "scenario manager workload full strict"}, runsGroup, outputGroup},
	"fault":   {{title: "The lab", names: "addr token-file"}},
	"heal":    {{title: "The lab", names: "addr token-file"}},
	"report":  {outputGroup},
	"version": {outputGroup},
	// The shells inherit this entry.
	"completion": {{title: "Flags", names: "no-descriptions"}},
}

// flagGroupsOf returns the groups of a command's flags.
func flagGroupsOf(cmd *cobra.Command) []group {
	for cmd.HasParent() && cmd.Parent().HasParent() {
		cmd = cmd.Parent()
	}
	return flagGroups[cmd.Name()]
}

// flags returns the flags of the group that a command has.
func (g group) flags(cmd *cobra.Command) []*pflag.Flag {
	return slices.DeleteFunc(mapSlice(strings.Fields(g.names), cmd.Flags().Lookup), func(f *pflag.Flag) bool { return f == nil })
}

// commands returns the commands of the group.
func (g group) commands(root *cobra.Command) (list []*cobra.Command) {
	for name := range strings.FieldsSeq(g.names) {
		if i := slices.IndexFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
			list = append(list, root.Commands()[i])
		}
	}
	return list
}

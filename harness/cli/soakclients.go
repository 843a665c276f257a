package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/report"
)

// This file divides the command soak among its clients. The soak of a single client lies in the directory of --out itself. If there are
// several clients, each has a subdirectory there, which is a complete soak of its own. All of them share the output files.

// run checks the flags, soaks each client and prints the summaries.
func (f *soakFlags) run(cmd *cobra.Command, c Catalogue) (err error) {
	soaks, err := f.divide(cmd, c)
	if err != nil {
		return err
	}
	// The clients share the engine, the baseline and the known failures, which a resumed soak takes from the directory of the first.
	first := soaks[0]
	summaryFlags := &first.summaryFlags
	if summaryFlags.knownLines, err = readKnownLines(summaryFlags.known); err != nil {
		return err
	}
	c.warnUnknownNames(cmd.ErrOrStderr(), summaryFlags.knownLines, first.manager.Name)
	testbeds := mapSlice(soaks, func(s *clientSoak) testbed { return s.testbed })
	baselines, err := openBaselines(cmd, c, testbeds, first.against, f.plain, true)
	if err != nil {
		return err
	}
	summaryFlags.gate = c.gate
	summaryFlags.clientNote = first.clientLine(cmd.Context(), summaryFlags.verbose)

	files := newOutputs(cmd)
	defer files.close(&err)
	for _, s := range soaks {
		s.summaryFlags = *summaryFlags
		s.baseline = baselines[s.manager.Name]
		s.rememberFiles()
		files.inputs = slices.Concat(files.inputs, s.inputs, soak.Files(s.out))
	}
	if err := files.makeDir(f.out); err != nil {
		return fmt.Errorf("create the results directory: %w; choose another with --out", err)
	}
	jsonOut, out, err := files.openJSON(cmd, summaryFlags.json)
	if err != nil {
		return err
	}
	f.saveFlags.baseline = c.gate.baseline
	f.saveFlags.appendRuns = f.resume
	f.saveFlags.faults = func(r report.Run) string {
		i := slices.IndexFunc(soaks, func(s *clientSoak) bool { return s.manager.Name == r.Manager })
		return soaks[max(i, 0)].faultsOf(r)
	}
	saver, err := f.saveFlags.open(&files)
	if err != nil {
		return err
	}
	defer saver.close(&err)

	results, err := runSoaks(cmd, c, soaks, saver)
	if err != nil {
		return err
	}
	errs := []error{summaryFlags.report(cmd, results, jsonOut, out)}
	// If the soak broke off before its first run, leave existing output files unchanged.
	if slices.ContainsFunc(results, func(r soakResult) bool { return r.Schedules > 0 || r.incomplete == nil }) {
		summaryFlags.save(saver, results)
	}
	for i, r := range results {
		errs = append(errs, soaks[i].unusableError(cmd, r.Summary))
	}
	return errors.Join(errs...)
}

// runSoaks runs the soaks one after the other, and returns their results. With --first, those after a new failure have none.
func runSoaks(cmd *cobra.Command, c Catalogue, soaks []*clientSoak, saver *saver) ([]soakResult, error) {
	first := soaks[0]
	if err := prepareEngines(cmd, first.engines); err != nil {
		return nil, err
	}
	for _, s := range soaks {
		if err := s.createDir(cmd.Context()); err != nil {
			return nil, err
		}
	}
	worker := first.plain.worker(cmd.Context(), c, first.engines, cmd.ErrOrStderr())

	var runErrs []error
	for i, s := range soaks {
		s.worker = worker
		s.saver = saver
		runErrs = append(runErrs, s.runSeeds(cmd))
		if s.first && i+1 < len(soaks) && s.hasNewFailure() {
			fmt.Fprintf(cmd.ErrOrStderr(), "stopped at the first new failure, after %d of %d managers\n", i+1, len(soaks))
			break
		}
	}

	hasRun := slices.ContainsFunc(soaks, func(s *clientSoak) bool { return s.hasRun.Load() })
	var results []soakResult
	for i, runErr := range runErrs {
		result, err := soaks[i].summarize(cmd, c, runErr, hasRun)
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// divide returns a soak for each client. It validates them all, because the builds that follow may take minutes.
func (f *soakFlags) divide(cmd *cobra.Command, c Catalogue) (soaks []*clientSoak, _ error) {
	if cmd.Flags().Changed("for") && f.duration <= 0 {
		return nil, fmt.Errorf("--for %s: want a positive duration", f.duration)
	}
	clients, err := f.resolveClients(cmd, c)
	if err != nil {
		return nil, err
	}

	for _, client := range clients {
		s := &clientSoak{soakFlags: *f}
		s.client = client
		if len(clients) > 1 {
			s.out = filepath.Join(f.out, fileNameOf(client.Name))
			s.params.Managers = clientNames(clients)
			s.duration = (f.duration + time.Duration(len(clients)-1)) / time.Duration(len(clients)) // rounded up, since zero is no limit
		}
		if err := s.applyDefaults(cmd, c); err != nil {
			return nil, err
		}
		if err := s.resolve(c); err != nil {
			return nil, err
		}
		s.label = c.label(s.manager.Name, len(clients))
		warnAboutProgram(cmd, s.client, s.manager.FixedClusters()...)
		config := s.config()
		if err := config.Check(); err != nil {
			return nil, wrapSoakError(err)
		}
		soaks = append(soaks, s)
	}

	if soaks[0].against != f.against {
		fmt.Fprintf(cmd.ErrOrStderr(), "the old build will be that of soak.json: %s\n", soaks[0].against)
	}
	if line := c.leftOutLine(mapSlice(soaks, func(s *clientSoak) runner.Client { return s.client })...); line != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), line)
	}
	return soaks, nil
}

// resolveClients returns and announces the clients to soak, and sets the default of --out. If the directory has the soak of a single
// client, the result is one client, which [clientSoak.inherit] may replace.
func (f *soakFlags) resolveClients(cmd *cobra.Command, c Catalogue) ([]runner.Client, error) {
	client, err := f.clientFlags.resolve(cmd)
	if err != nil {
		return nil, err
	}
	// A resumed soak may have another client than the default ones, so this error counts only if the directory names no client.
	clients, choiceErr := f.chooseClients(c, client)
	title := client.Title()
	if len(clients) > 0 {
		title = clients[0].Title()
	}
	if len(clients) > 1 {
		title = "all"
	}
	f.out = cmp.Or(f.out, defaultSoakDir(title, f.params.Shard))

	_, err = soak.ReadParams(f.out)
	hasOneClient := err == nil
	saved := soak.ManagersIn(f.out)
	inherits := f.resume && client.Program == nil && !cmd.Flags().Changed("manager")
	switch {
	case inherits && hasOneClient:
		clients = []runner.Client{client}
	case inherits && saved != nil:
		clients = mapSlice(saved, func(name string) runner.Client { return runner.Client{Name: name} })
	case choiceErr != nil:
		return nil, choiceErr
	case hasOneClient && len(clients) > 1:
		return nil, fmt.Errorf("%s has a soak of one manager: name another directory with --out", f.out)
	case saved != nil && !slices.Equal(slices.Sorted(slices.Values(saved)), slices.Sorted(slices.Values(clientNames(clients)))):
		return nil, fmt.Errorf("%s has a soak of the managers %s: to resume only one, give its subdirectory to --out; "+
			"for a new soak, name another directory", f.out, strings.Join(saved, ", "))
	}
	return clients, f.announce(cmd, c, clients)
}

var unsafeFileChars = regexp.MustCompile(`[^\pL\d._-]+`)

// fileNameOf returns a manager's name in a form that is safe as the name of a file. Different names give different results, such as
// api%2Fcache for "api/cache" and api+cache for "api cache".
func fileNameOf(name string) string {
	if name == "." || name == ".." {
		return strings.ReplaceAll(name, ".", "%2E")
	}
	return unsafeFileChars.ReplaceAllStringFunc(name, url.QueryEscape)
}

// defaultSoakDir returns the directory of a soak without --out.
func defaultSoakDir(title string, shard soak.Shard) string {
	dir := "soak-" + unsafeFileChars.ReplaceAllString(title, "-")
	if !shard.Whole() {
		dir += fmt.Sprintf("-%d-of-%d", shard.Index, shard.Of)
	}
	return dir
}

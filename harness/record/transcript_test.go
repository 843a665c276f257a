package record

import (
	"flag"
	"math/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "write the golden files of this package again")

// sampleRecord returns a run with an event of every kind. The leader of alpha, m1, hangs and does not notice that m2 has replaced it.
// Later, m2 is killed.
func sampleRecord() *Record {
	const ms = time.Millisecond
	return &Record{
		Run: &Run{
			Clusters: []Cluster{
				{Name: "alpha", Members: []string{"m1", "m2", "m3"}},
				{Name: "beta", Members: []string{"m1"}},
			}, End: 13 * s,
			Leaders: []Leader{
				{0, "alpha", "m1", 2},
				{0, "beta", "m1", 2},
				{3200 * ms, "alpha", "m2", 3},
				{6 * s, "alpha", "", 3},
				{7 * s, "alpha", "m3", 4},
			},
			Beliefs: []Belief{
				{At: 0, Cluster: "alpha", Member: "m1", Leads: true, Term: 2},
				{At: 0, Cluster: "alpha", Member: "m2", Term: 2},
				{At: 0, Cluster: "alpha", Member: "m3", Term: 2},
				{At: 3200 * ms, Cluster: "alpha", Member: "m2", Leads: true, Term: 3},
				{At: 6 * s, Cluster: "alpha", Member: "m2", Down: true},
				{At: 6500 * ms, Cluster: "alpha", Member: "m1", Leads: true, Term: 3},
				{At: 7 * s, Cluster: "alpha", Member: "m1", Term: 4},
				{At: 7 * s, Cluster: "alpha", Member: "m3", Leads: true, Term: 4},
				{At: 7500 * ms, Cluster: "alpha", Member: "m1", Leads: true, Term: 4},
			},
			Faults: []Fault{
				{Text: "HangDisk(alpha/m1)", Scope: ScopeOf("alpha", Crippled, "m1"), From: 2 * s, To: 6800 * ms},
				{Text: "Kill(alpha/m2)", Scope: ScopeOf("alpha", Crippled, "m2"), From: 6 * s, To: -1},
				{Text: "Partition(alpha/m1 | alpha/m3)", Scope: ScopeOf("alpha", 0, "m1", "m3"), From: 6800 * ms, To: 7 * s},
			},
			LoadPauses: []LoadPause{{"alpha", 10 * s, 11 * s}, {"beta", 12 * s, -1}},
			Commits: []Commit{
				{Begun: 3499 * ms, At: 3500 * ms, Cluster: "alpha", Subject: Subject{"checkpoint", "nightly"}, Value: "41", Revision: 17},
				{Begun: 3599 * ms, At: 3600 * ms, Cluster: "alpha", Subject: Subject{"backend", "10.0.0.1:4000"}, Revision: 18},
			},
			Notes: []Note{{At: 2 * s, Text: "the disk goes"}, {At: 2 * s, Text: "and nobody knows"}},
			Requirements: []RequirementResult{{
				Verdict: Verdict{Check: "recovery", Outcome: Passed, Evidence: "alpha fresh again after 3.100s of 12.350s allowed"},
				At:      5100 * ms, Cluster: "alpha", Took: 3100 * ms, Bound: 12350 * ms,
			}},
		},
		Tenures:      []Tenure{{"alpha", s, -1}, {"beta", 4 * s, 9 * s}},
		ManagerStart: s, ManagerClose: 12 * s, ManagerClosed: 12*s + 30*ms,
		Losses: []Loss{
			{"alpha", LostQuorum, 6 * s, 6800 * ms},
			{"beta", LostQuorum, 12 * s, 13 * s},
			{"alpha", Outage, 9 * s, 9500 * ms},
		},
		Watches: []Watch{
			{ID: 1, Cluster: "alpha", Member: "m1", Key: "/topology/", Opened: 1100 * ms, Closed: 5 * s},
			{ID: 2, Cluster: "alpha", Member: "m3", Key: "/topology/", Opened: 5 * s, Closed: -1},
		},
		Views: []View{
			{At: 1200 * ms, Cluster: "alpha", Revision: 16},
			{At: 5100 * ms, Cluster: "alpha", Revision: 18, Changes: []Change{
				{Subject{"backend", "10.0.0.1:4000"}, ""}, {Subject{"checkpoint", "nightly"}, "41"},
			}},
			{At: 8 * s, Cluster: "alpha", Revision: 18, Absent: true, Changes: []Change{{Subject{"checkpoint", "nightly"}, ""}}},
		},
		Answers: []Answer{{At: 8100 * ms, Cluster: "alpha", Problem: "View took 20ms, allowed 5ms"}},
		Errors: []ViewError{
			{At: 4900 * ms, Cluster: "alpha", Text: "watch /topology/ is stale:\nrevision 17 is not reached"},
			{At: 4950 * ms, Cluster: "alpha", Text: "watch /topology/ is idle", Idle: 10 * s},
		},
		Keys: []Keys{
			{At: 1500 * ms, Cluster: "alpha"},
			{At: 6 * s, Cluster: "alpha", Missing: []string{"/own/ttl", "/own/info"}, Foreign: []string{"/theirs"}},
			{At: 7100 * ms, Cluster: "alpha"},
		},
		Left: []Leftover{{At: 12500 * ms, After: "Close", What: "goroutine: 1 × run < start", Goroutine: true}},
	}
}

func TestTranscriptsMatchGoldenFiles(t *testing.T) {
	for file, options := range map[string]TranscriptOptions{
		"transcript.txt":         {},
		"transcript_updates.txt": {Updates: true},
	} {
		t.Run(file, func(t *testing.T) {
			golden(t, filepath.Join("testdata", file), sampleRecord().Transcript(options))
		})
	}
}

func golden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the transcript differs from %s (go test -update writes it again):\n%s", path, got)
	}
}

func TestTranscriptOrderIsDeterministic(t *testing.T) {
	want := sampleRecord().Transcript(TranscriptOptions{Updates: true, Exact: true})
	for range 50 {
		r := sampleRecord()
		// A record is sorted by time, so the test may shuffle only events that share an instant. In sampleRecord, such events are adjacent
		// in their slices.
		shuffleTies(r.Leaders, func(l Leader) time.Duration { return l.At })
		shuffleTies(r.Beliefs, func(b Belief) time.Duration { return b.At })
		shuffleTies(r.Watches, func(Watch) time.Duration { return 0 })
		shuffleTies(r.Faults, func(Fault) time.Duration { return 0 })
		shuffleTies(r.Notes, func(n Note) time.Duration { return n.At })
		shuffleTies(r.Keys[1].Missing, func(string) time.Duration { return 0 })
		if got := r.Transcript(TranscriptOptions{Updates: true, Exact: true}); got != want {
			t.Fatalf("the same events in another order print\n%s\nwant\n%s", got, want)
		}
	}
}

// shuffleTies randomly reorders adjacent events that share an instant.
func shuffleTies[T any](events []T, at func(T) time.Duration) {
	for range 2 * len(events) {
		i := rand.Intn(len(events))
		for j := i + 1; j < len(events) && at(events[i]) == at(events[j]); j++ {
			if rand.Intn(2) == 0 {
				events[i], events[j] = events[j], events[i]
			}
		}
	}
}

func TestTranscriptHasOneLinePerEvent(t *testing.T) {
	for text := range strings.Lines(sampleRecord().Transcript(TranscriptOptions{Updates: true})) {
		if !strings.HasPrefix(text, "[") || strings.TrimRight(text, " \n")+"\n" != text {
			t.Errorf("no line of a transcript: %q", text)
		}
	}
}

func TestDigestCoversUpdatesAndNanoseconds(t *testing.T) {
	digest := sampleRecord().Digest()
	if len(digest) != 16 || digest != sampleRecord().Digest() {
		t.Fatalf("the digest is %q, and then %q", digest, sampleRecord().Digest())
	}
	for name, change := range map[string]func(*Record){
		"a fault that starts a nanosecond later":         func(r *Record) { r.Faults[0].From++ },
		"a commit with another value":                    func(r *Record) { r.Commits[0].Value = "42" },
		"a missing load pause":                           func(r *Record) { r.LoadPauses = r.LoadPauses[:1] },
		"an outage that became a loss of quorum":         func(r *Record) { r.Losses[2].Of = LostQuorum },
		"another problem with a call of View":            func(r *Record) { r.Answers[0].Problem = "View panicked" },
		"a view that is no longer marked absent":         func(r *Record) { r.Views[2].Absent = false },
		"a missing view":                                 func(r *Record) { r.Views = r.Views[:1] },
		"a member that no longer believes that it leads": func(r *Record) { r.Beliefs[0].Leads = false },
	} {
		r := sampleRecord()
		change(r)
		if r.Digest() == digest {
			t.Errorf("the digest does not see %s", name)
		}
	}
}

func TestSituationNamesLeaderAndWatch(t *testing.T) {
	r := sampleRecord()
	for _, test := range []struct {
		at   time.Duration
		want string
	}{
		{s, "at 1.000s alpha/m1 led"},
		{4 * s, "at 4.000s alpha/m2 led, the watch was on alpha/m1, HangDisk(alpha/m1) in force"},
		{6500 * time.Millisecond, "at 6.500s no member led, the watch was on alpha/m3, " +
			"HangDisk(alpha/m1) in force, Kill(alpha/m2) in force"},
	} {
		if got := r.Situation("alpha", test.at); got != test.want {
			t.Errorf("the situation is %q, want %q", got, test.want)
		}
	}
}

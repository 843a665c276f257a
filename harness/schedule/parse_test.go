package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const fullSchedule = `# The leader's disk hangs; meanwhile beta is taken from the manager and given back.
#
# Seen in May 2026.
manager naive
workload tidb
seed 17
fails nothing lost
cluster alpha 3
cluster beta 1
watch alpha/leader
watch beta/m1
5s for 30s HangDisk(alpha/leader)
12s Apply(alpha)
20s Apply(alpha, beta)
25s for 1m30s SlowDisk(alpha/m2, 250ms)
30s MoveLeader(alpha/follower)
31s Partition([alpha/m1], [alpha/m2 alpha/m3])
40s for 10s Rest(beta)
41s for 12s Rival()
55s Close()
until 1m
`

func TestScheduleTextRoundTrip(t *testing.T) {
	s, err := Parse(fullSchedule)
	require.NoError(t, err)
	require.Equal(t, fullSchedule, s.String())
	again, err := Parse(s.String())
	require.NoError(t, err)
	require.Equal(t, s, again)
}

func TestParseFillsInDefaults(t *testing.T) {
	for typed, want := range map[string]string{
		"HangDisk(alpha/leader) for 30s": "cluster alpha 3\ncluster beta 3\nwatch alpha/leader\n5s " +
			"for 30s HangDisk(alpha/leader)\n",
		"Freeze(beta/m2) at 7s": "cluster alpha 3\ncluster beta " +
			"3\nwatch beta/m2\n7s Freeze(beta/m2)\nuntil 1m37s\n",
		"cluster alpha 1; Kill(alpha/follower)": "cluster alpha 1\nwatch alpha/leader\n5s Kill(alpha/follower)\nuntil 1m35s\n",
		"Kill(alpha/watched)": "cluster alpha 3\ncluster beta 3\nwatch " +
			"alpha/leader\n5s Kill(alpha/watched)\nuntil 1m35s\n",
		"ExpireTokens(alpha)": "cluster alpha 3 auth\ncluster beta 3\nwatch " +
			"alpha/leader\n5s ExpireTokens(alpha)\n",
		"9s Apply(beta); ExpireCertificates(beta)": "cluster alpha 3\ncluster beta 3 tls\nwatch alpha/leader\n5s " +
			"ExpireCertificates(beta)\n9s Apply(beta)\nuntil 1m39s\n",
		"cluster alpha 1 auth tls; Kill(alpha/m1)": "cluster alpha 1 tls auth\nwatch alpha/m1\n5s Kill(alpha/m1)\nuntil 1m35s\n",
		"9s Rest(alpha); 3s for 2s Reset(alpha/m1); cluster alpha 5": "cluster alpha 5\nwatch alpha/m1\n3s for 2s " +
			"Reset(alpha/m1)\n9s Rest(alpha)\nuntil 1m39s\n",
	} {
		s, err := Parse(typed)
		require.NoError(t, err, typed)
		require.Equal(t, want, s.String())
	}
}

func TestParseAcceptsPastedText(t *testing.T) {
	want, err := Parse("# The disk.\nHangDisk(alpha/leader) for 30s\n12s Apply(alpha)")
	require.NoError(t, err)
	for name, written := range map[string]string{
		"ignores a byte order mark and CRLF": "\ufeff# The disk.\r\nHangDisk(alpha/leader) for 30s\r\n12s Apply(alpha)\r\n",
		"ignores trailing comments": "# The disk.\nHangDisk(alpha/leader) for 30s # since 9:00; hung\n" +
			"12s Apply(alpha)\t# beta is taken away",
		"ignores Markdown quotes and fences": "> ```text\n> # The disk.\n> HangDisk(alpha/leader) for 30s\n>\n" +
			"> 12s Apply(alpha)\n> ```\n",
		"ignores spaces around parentheses": "# The disk.\nHangDisk (alpha/leader) for 30s\n12s Apply ( alpha )",
	} {
		read, err := Parse(written)
		require.NoError(t, err, name)
		require.Equal(t, want, read, name)
	}
}

func TestParseScheduleErrors(t *testing.T) {
	for text, want := range map[string]string{
		"HungDisk(alpha/m1)":             `line 1: no fault is called "HungDisk"; the nearest: HangDisk`,
		"HangDsk":                        `no fault is called "HangDsk"; the nearest: HangDisk`,
		`{"format": "stormwatch.run/1"}`: "this is JSON, such as the record of a run",
		"HangDisk(alpha)":                `member "alpha": want a cluster and a member in it, such as alpha/m1 or alpha/leader`,
		"HangDisk(alpha/boss)":           `"boss" is neither a member's name, such as m1, nor one of the roles leader, follower, watched`,
		"SlowDisk(alpha/m1)": "has 1 argument: want SlowDisk(a member, such as alpha/m1 or " +
			"alpha/leader, a delay, such as 250ms)",
		"SlowDisk(alpha/m1, soon)":         `"soon" is not a valid delay`,
		"HangDisk(gamma/m1)":               `no cluster is called "gamma"; there are alpha, beta`,
		"\n\nuntil tomorrow":               `line 3: "tomorrow" is not a valid time: want something like 1.5s or 1m30s`,
		"cluster alpha three":              `cluster alpha has "three" members: want a number`,
		"cluster alpha":                    "want: cluster NAME MEMBERS [tls] [auth]",
		"cluster alpha 3 ssl":              `cluster alpha has the unknown option "ssl": want tls, auth, both or neither`,
		"watch alpha/watched":              "no member is watched until the client has started",
		"watch alpha/m1; watch alpha/m2":   "the client is attached to one member per cluster",
		"Kill(alpha/m1) for":               "want: for TIME, such as for 5s",
		"03:05 Kill(alpha/m1)":             `"03:05" is not a valid time: want something like 3m5s, counted from the start of the run`,
		"\n1,5s Kill(alpha/m1)":            `line 2: "1,5s" is not a valid time: want something like 1.5s or 1m30s`,
		"for 1m 30s Kill(alpha/m1)":        `"1m 30s" is not a valid time: want something like 1.5s or 1m30s`,
		"for 0s Kill(alpha/m1)":            `"0s" is too short: want more than zero, or leave it out`,
		"for 2s Kill(alpha/m1) for 3s":     "for is given twice: 2s and 3s",
		"0s Kill(alpha/m1) at 3s":          "at is given twice: 0s and 3s",
		"until 30s\nuntil 10s":             "line 2: until is given twice: 30s and 10s",
		"until 0s":                         `"0s" is too short`,
		"until 169h":                       `"169h" is too long: want 168h at most`,
		"Apply(alpha) for 5s":              `Apply(alpha) cannot be undone: remove "for 5s"`,
		"cluster alpha -1":                 "cluster alpha has -1 members: want 1, 3 or 5",
		"cluster alpha 2000000000":         "cluster alpha has 2000000000 members: want 1, 3 or 5",
		strings.Repeat("cluster a 1;", 31): "the schedule has more than 30 clusters",
		strings.Repeat("Rival();", 20_001): "the schedule has more than 20000 steps",
		"seed soon":                        `seed "soon": want 0 or a positive integer`,
		"manager":                          "want: manager NAME, such as manager reference",
		"workload tidb; workload tidb":     "workload is given twice: tidb and tidb",
		"Rest(alpha beta)":                 "want one cluster",
		"Apply":                            `"Apply": want Apply(CLUSTER)`,
		"Rival":                            `"Rival": want Rival()`,
		"after 10s Kill(alpha/m1)":         "each step has its own start time",
		"5s Kill(alpha/m1) until 20s":      `a fault is healed when its "for" ends`,
		"Rival now()":                      `"Rival now()": want Rival()`,
		"Aply(alpha)":                      `no fault is called "Aply"; the nearest: Apply`,
		"PowerOff(alpha/m1)":               `no fault is called "PowerOff"; stormwatch list --faults prints all faults`,
		"35s Heal(alpha/m1)":               `"Heal(alpha/m1)" is not a step; a fault is healed when its "for" ends`,
		"sleep 10s":                        `"sleep 10s" is not a step; a fault is healed when its "for" ends`,
		"1m Kill(alpha/m3); +10s Kill(alpha/m2)": `"+10s": times count from the start of the run, not from the previous step; ` +
			"for 10s after 1m, write 1m10s",
		"1m Kill(alpha/m3); +10s Kill(alpha/m2); Kill(alpha/m1) at +5s": "for 5s after 1m10s, write 1m15s",
		"1m Kill(alpha/m3); until +30s":                                 "for 30s after 1m, write 1m30s",
		"Freeze(alpha/m4) for 30s":                                      "5s for 30s Freeze(alpha/m4): there is no member alpha/m4",
		"AddMember(beta); Partition([alpha/m1], [alpha/m4])":            "there is no member alpha/m4",
		"AddMember(alpha); 9s Kill(alpha/m5)":                           "there is no member alpha/m5; the last member of alpha is m4",
		"Kill(alpha/m99999999999999999999)":                             "there is no member",
		"watch alpha/m4; AddMember(alpha)":                              "watch alpha/m4: there is no member alpha/m4",
		"Rival(); Rival()":                                              "a run can have only one rival",
		"Close(); 6s Apply(alpha)":                                      "6s Apply(alpha): the client was already closed by 5s Close()",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestParseAcceptsUnambiguousSpellings(t *testing.T) {
	for typed, usual := range map[string]string{
		"Cluster alpha 3 TLS Auth; WATCH alpha/Follower; Until 2 minutes": "cluster alpha 3 tls auth; watch alpha/follower; until 2m",
		"7 s For 16min hangdisk(alpha/LEADER)":                            "7s for 16m HangDisk(alpha/leader)",
		"slowlink(alpha/M2, 250 ms, 1 second) FOR 30 s At 1 min":          "1m for 30s SlowLink(alpha/m2, 250ms, 1s)",
		"partition([alpha/m1], [alpha/m2, alpha/m3]) for 3s":              "Partition([alpha/m1], [alpha/m2 alpha/m3]) for 3s",
		"dropanswer(alpha/m1, txn) for +3s":                               "DropAnswer(alpha/m1, Txn) for 3s",
		"1s rival(); 2s rest(alpha); 3s APPLY(beta); 4s close()":          "1s Rival(); 2s Rest(alpha); 3s Apply(beta); 4s Close()",
		"Trial Startup; refuserequest(alpha, 1, Put)":                     "trial startup; RefuseRequest(alpha, 1, Put)",
	} {
		want, err := Parse(usual)
		require.NoError(t, err, usual)
		got, err := Parse(typed)
		require.NoError(t, err, typed)
		require.Equal(t, want, got, typed)
	}
}

func TestParseGivesEachAdviceOnce(t *testing.T) {
	_, err := Parse("10s Heal()\nsleep 5s\nHangDisk(alpha)\nKill(beta)")
	require.Len(t, strings.Split(err.Error(), "\n"), 4)
	require.Equal(t, 1, strings.Count(err.Error(), "is healed when"), err)
	require.Equal(t, 1, strings.Count(err.Error(), "want"), err)
}

func TestParseSuppliesUntilForEndlessFaults(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"HangDisk(alpha/leader)":                          95 * time.Second,
		"Isolate(alpha/m1); 10s for 2m LoseQuorum(alpha)": 220 * time.Second,
		"Rest(alpha)":                                 95 * time.Second,
		"168h Kill(alpha/m1)":                         maxDuration,
		"HangDisk(alpha/leader); until 7s":            7 * time.Second,
		"HangDisk(alpha/leader) for 3s":               0,
		"Restart(alpha/leader)":                       0,
		"0s Rival(); Rest(alpha); Pause(1) for 3s":    0,
		"HangDisk(alpha/leader); fails freshness":     0,
		"trial startup; RefuseRequest(alpha, 1, Put)": 0,
	} {
		s, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, s.Until, text)
	}
}

// The child process of a run and the command that repeats a run both get the schedule as one line, without its "fails" statement. That line
// must give a run of the same length as the saved file.
func TestSavedFailureKeepsItsLengthOnOneLine(t *testing.T) {
	saved, err := Parse("fails freshness; 1s Kill(alpha/m1); 9s Compact(alpha)")
	require.NoError(t, err)
	rerun, err := Parse(saved.Line())
	require.NoError(t, err)
	require.Equal(t, 9*time.Second, rerun.End())
}

func TestParseAcceptsMembersThatStepsAdd(t *testing.T) {
	_, err := Parse("AddMember(alpha); 20s for 5s AddLearner(alpha); 40s for 5s Partition([alpha/m4], [alpha/m5])")
	require.NoError(t, err)
}

// Parse soon gives up on a large file that is not a schedule, and does not flood the terminal.
func TestParseLimitsErrorOutput(t *testing.T) {
	_, err := Parse(strings.Repeat("an error in a log\n", 100_000))
	lines := strings.Split(err.Error(), "\n")
	require.Len(t, lines, maxErrors+1)
	require.Equal(t, "too many errors; the rest was not read", lines[maxErrors])
	_, err = Parse("\n" + strings.Repeat("x", 100_000))
	require.EqualError(t, err, "line 2: 100000 characters is too long for a step: want something like 5s for 30s HangDisk(alpha/leader)")
}

func TestEventsOrderEndsBeforeStarts(t *testing.T) {
	s, err := Parse("5s for 5s Reset(alpha/m1)\n10s Reset(alpha/m1)\n1s for 9s Refuse(alpha/m2)")
	require.NoError(t, err)
	var order []string
	for _, e := range s.Events() {
		word := s.Steps[e.Step].String()
		if e.Undo {
			word = "end of " + word
		}
		order = append(order, word)
	}
	require.Equal(t, strings.Join([]string{
		"1s for 9s Refuse(alpha/m2)",
		"5s for 5s Reset(alpha/m1)",
		"end of 1s for 9s Refuse(alpha/m2)",
		"end of 5s for 5s Reset(alpha/m1)",
		"10s Reset(alpha/m1)",
	}, "\n"), strings.Join(order, "\n"))
}

func TestUserLimitsSurvivePrintingOnOneLine(t *testing.T) {
	s, err := Parse("Within Kill=1m 3s; cluster alpha 3; watch alpha/m1; until 1s")
	require.NoError(t, err)
	require.Equal(t, "within 3s Kill=1m0s; cluster alpha 3; watch alpha/m1; until 1s", s.Line())
}

func TestParseRejectsInvalidUserLimits(t *testing.T) {
	for line, want := range map[string]string{
		"within":               "want: within LIMIT",
		"within soon":          "want a duration such as 30s",
		"within HungDisk=3s":   `no fault is called "HungDisk"`,
		"within 3s; within 4s": "within is given twice",
	} {
		_, err := Parse(line + "; until 1s")
		require.ErrorContains(t, err, want, line)
	}
}

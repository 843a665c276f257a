package gate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// maxMisses is the number of consecutive runs without a verdict after which a comparison gives up.
const maxMisses = 3

// collector executes the runs of both builds that one comparison needs.
type collector struct {
	*comparison
	build   *Build
	subject Subject
	// ownSeed and oldSeed are the next seeds for the current build and for the baseline. misses counts consecutive runs without a verdict.
	ownSeed, oldSeed uint64
	misses           int
}

// collect runs both builds with further seeds, and adds the runs to c. It stops when no failure can still be new, when the remaining
// failures are proved to be new, or when a build gives no verdict.
func (b *Build) collect(ctx context.Context, s Subject, c *comparison) {
	runs := collector{comparison: c, build: b, subject: s, ownSeed: s.Spec.Seed + 1, oldSeed: s.Spec.Seed + uint64(len(c.old))}
	isProving := false
	for c.skipped+c.undecided == "" {
		c.needs = b.proofFor(s, c)
		suspects := c.suspects()
		isRepeated := func(v record.Verdict) bool {
			return c.timesShown(v) >= quickProof.ownShown && !rule.IsDifference(v.Rule)
		}
		switch {
		case len(suspects) == 0:
			return
		case len(c.old) < quickProof.oldRuns && c.numOld() < fullProof.oldRuns:
			runs.runOld(ctx)
		case c.needs == fullProof && !isProving && slices.ContainsFunc(suspects, isRepeated):
			// A full proof takes dozens of runs, so only one worker attempts it at a time. If another worker completes its proof first,
			// this comparison needs only a quick one.
			defer b.lockProof(s, suspects)()
			isProving = true
		case slices.ContainsFunc(suspects, c.needsOwnRun):
			runs.runOwn(suspects)
		case slices.ContainsFunc(suspects, c.needsOldRun):
			runs.runOld(ctx)
		default:
			b.noteProof(s, c)
			return
		}
	}

	// After an interrupt, runs lack a verdict through no fault of either build, so replace any reason that blames one.
	if ctx.Err() != nil {
		c.undecided = "The comparison was interrupted"
	}
}

func (c *collector) runOwn(suspects []record.Verdict) {
	s := c.subject
	if c.ownSeed == s.Spec.Seed+1 {
		s.Progress.Notify(s.Name, fmt.Sprintf("has %s, unlike the old build, so both are run with further seeds", quoted(suspects)))
	}
	s.Spec.Seed = c.ownSeed
	c.ownSeed++

	r := s.Rerun(s.Spec)
	if r.Outcome != record.NotJudged {
		c.misses = 0
		c.own = append(c.own, sampleOf(r))
	} else if c.misses++; c.misses == maxMisses {
		c.undecided = "Further seeds of this build were not judged: " + rank.Headline(r.Cause)
	}
}

func (c *collector) runOld(ctx context.Context) {
	s := c.subject
	defer s.Progress.Begin(fmt.Sprintf("old build, run %d", c.numOld()+1))()
	s.Spec.Seed = c.oldSeed
	c.oldSeed++

	r, err := c.build.run(ctx, s)
	// A rare problem needs a proof even if this run of the baseline tested nothing, because its next seed may show the problem.
	if r.isUntestedPass() {
		c.misses = 0
		c.untested++
	} else if hasVerdict(r.Outcome) {
		c.misses = 0
		c.old = append(c.old, r)
	} else if c.misses++; c.misses == maxMisses || err != nil || runner.IsTimeout(r.Cause) {
		c.giveUp(r, err)
	}
}

// giveUp ends the comparison because the baseline gave no verdict, and records the reason. last is the baseline's last run.
func (c *collector) giveUp(last sample, err error) {
	cause := rank.Headline(last.Cause)
	switch {
	case err != nil:
		cause = err.Error()
	case last.Outcome == record.Skipped:
		c.skipped = cmp.Or(cause, "it gave no reason")
		return
	case runner.IsStuck(cause):
		cause += ". If a mutex is to blame, make it a replay build, as docs/reference/engines.md#the-replay-build shows"
	}
	c.undecided = fmt.Sprintf("The old build %s was not judged: %s", c.build.Name, cause)
}

// claim returns the key under which the full proof of a failure is remembered. Later failures with the same key need only a quick proof.
// Outside a soak, one proved failure already fails the command, so all failures share the key "". A soak has thousands of runs in which a
// quick proof could succeed by chance, so there each problem has its own key.
func (s Subject) claim(failure record.Verdict) string {
	if s.IsSoak {
		return problemOf(failure)
	}
	return ""
}

// proofFor returns quickProof if there are suspect failures and the claim of each has already had a full proof. Otherwise it returns
// fullProof.
func (b *Build) proofFor(s Subject, c *comparison) proof {
	c.needs = fullProof
	suspects := c.suspects()
	if len(suspects) == 0 || slices.ContainsFunc(suspects, func(v record.Verdict) bool { return b.provenIn(s.claim(v)) == "" }) {
		return fullProof
	}
	return quickProof
}

// lockProof locks the first unproved claim among the failures, and so waits for any other worker that is proving it.
func (b *Build) lockProof(s Subject, failures []record.Verdict) (unlock func()) {
	open := slices.IndexFunc(failures, func(v record.Verdict) bool { return b.provenIn(s.claim(v)) == "" })
	lock, _ := b.proofLocks.LoadOrStore(s.claim(failures[max(open, 0)]), new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	return lock.(*sync.Mutex).Unlock
}

// noteProof records the new problems of a finished comparison as proved, if the comparison used a full proof.
func (b *Build) noteProof(s Subject, c *comparison) {
	if c.needs != fullProof {
		return
	}
	for _, v := range c.suspects() {
		if !rule.IsDifference(v.Rule) {
			b.proven.LoadOrStore(problemOf(v), s.Name)
			b.proven.LoadOrStore(s.claim(v), s.Name)
		}
	}
}

// provenIn returns the name of the run in which a problem or a claim has had a full proof; empty if it has had none.
func (b *Build) provenIn(claim string) string {
	value, _ := b.proven.Load(claim)
	name, _ := value.(string)
	return name
}

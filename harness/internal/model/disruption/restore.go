package disruption

import (
	"slices"
	"time"
)

// RestoreWait is how long a manager may refuse the data of a restored cluster while only a minority of its endpoints answers. The manager
// gets this time because it cannot distinguish those members from an unrelated etcd that has taken over their addresses.
const RestoreWait = 30 * time.Second

// unconfirmedSpans returns the periods in which the manager may refuse the data of a restored cluster, because only a minority of its
// endpoints answers. These periods end at most RestoreWait after the first successful read that follows a restore, or that follows a later
// change of the manager's endpoints or certificates.
func (o Observations) unconfirmedSpans() []Span {
	if len(o.Restored) == 0 {
		return nil
	}

	starts := slices.Clone(o.Restored)
	for _, at := range o.TargetChanges {
		if at >= o.Restored[0] {
			starts = append(starts, at)
		}
	}

	var waits []Span
	for _, at := range starts {
		if first, ok := firstAnswer(o.Reads, at); ok {
			waits = append(waits, Span{From: first.Answered, To: first.Answered + RestoreWait})
		}
	}

	var spans []Span
	minorities, _ := o.Gaps(majorityAnswers(o.Reads), "only a minority of the endpoints answered after a restore")
	for _, wait := range Union(waits) {
		for _, s := range minorities {
			// If a majority still has not answered at the end of the record, extend the span so that a run in progress waits for it.
			if s.To == o.End {
				s.To = wait.To
			}
			s.From = max(s.From, wait.From)
			s.To = min(s.To, wait.To)
			if s.From < s.To {
				spans = append(spans, s)
			}
		}
	}
	return spans
}

// majorityAnswers returns one Answer for each round of the control client's reads, where a round is the reads that were sent at the same
// time. Its Answered is when a majority of the manager's endpoints had responded, or negative if no majority did.
func majorityAnswers(reads []Answer) (rounds []Answer) {
	var answered []time.Duration // the response times in the current round
	for _, a := range reads {
		if a.Endpoints == 0 {
			continue
		}
		if len(rounds) == 0 || rounds[len(rounds)-1].Sent != a.Sent {
			rounds = append(rounds, Answer{Sent: a.Sent, Answered: -1})
			answered = answered[:0]
		}
		if a.Answered >= 0 {
			answered = append(answered, a.Answered)
		}
		if majority := a.Endpoints/2 + 1; len(answered) >= majority {
			slices.Sort(answered)
			rounds[len(rounds)-1].Answered = answered[majority-1]
		}
	}
	return rounds
}

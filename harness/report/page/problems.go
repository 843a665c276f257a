package page

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// problem is the card of one bug of the client.
type problem struct {
	rank.Description
	Name   string // the name of its diagnosis; empty if it has none
	Status string // one of [rank.Statuses], such as new or known
	// Schedule and Again repeat the problem. Cause is what shrinking found.
	Schedule, Again, Cause string
	// Story is the sequence of events that led to a job's failure. The page shows the symptom, then Story, and then Details.
	Story   []record.StoryLine
	Details string
	// HAProxyHelps means that HAProxy is a workaround, except in the runs that Except names.
	HAProxyHelps bool
	Except       string

	// The remaining fields are set only on a page of several runs. Number counts the problems from 1. Count says how many runs have the
	// problem, and Seen names and links them, beginning with the one that the card describes.
	Number int
	Count  string
	Seen   template.HTML
}

// rankProblems groups the failures of runs into problems as the terminal does, with the new ones first. Each manager has its own problems,
// because the same mistake in two managers needs two fixes, and may be new in only one of them.
func rankProblems(runs []*run) (all []*rank.Problem[*run]) {
	byManager := map[string][]*run{}
	for _, r := range runs {
		byManager[r.Manager] = append(byManager[r.Manager], r)
	}
	for _, manager := range slices.Sorted(maps.Keys(byManager)) {
		all = append(all, rank.Problems(byManager[manager], (*run).failures)...)
	}
	for _, p := range all {
		if p.Worst.Scenario == soakScenario {
			problems.PreferShrunk(p, (*run).failures)
		}
		p.Runs = distinct(append([]*run{p.Worst}, p.Runs...))
	}

	urgency := func(p *rank.Problem[*run]) int { return slices.Index(rank.Statuses, rank.Status(p.Verdict)) }
	slices.SortStableFunc(all, func(a, b *rank.Problem[*run]) int { return urgency(a) - urgency(b) })
	return all
}

// soakScenario is the scenario of every run of a soak.
const soakScenario = "schedule"

// distinct removes the repeats from runs, and keeps their order.
func distinct(runs []*run) []*run {
	seen := map[*run]bool{}
	return slices.DeleteFunc(runs, func(r *run) bool {
		isRepeat := seen[r]
		seen[r] = true
		return isRepeat
	})
}

// problems returns the cards of a single run. It returns none if they would only repeat the run's verdicts.
func (r *run) problems() (cards []problem) {
	addsSomething := r.Job
	for _, p := range rankProblems([]*run{r}) {
		card := cardOf(p, func(r *run) string { return r.Scenario })
		if card.Again == r.Again { // the run's details have that command
			card.Again = ""
		}
		cards = append(cards, card)
		addsSomething = addsSomething || card.Name+card.Requests+p.Verdict.Baseline != "" || p.IsKnown()
	}
	if !addsSomething {
		return nil
	}
	return cards
}

// linkedCards returns the cards for the problems of several runs.
func linkedCards(all []*rank.Problem[*run], runs []*run) (cards []problem) {
	severalManagers := slices.ContainsFunc(runs, func(r *run) bool { return r.Manager != runs[0].Manager })
	severalSeeds := slices.ContainsFunc(runs, func(r *run) bool { return r.Seed != runs[0].Seed })
	severalScenarios := slices.ContainsFunc(runs, func(r *run) bool { return r.Scenario != runs[0].Scenario })
	name := func(r *run) string {
		if severalSeeds && !severalScenarios {
			return fmt.Sprint("seed ", r.Seed)
		}
		return r.Scenario
	}

	for i, p := range all {
		card := cardOf(p, name)
		card.Number = i + 1
		card.Count = format.Plural(len(p.Runs), "run", "runs")
		card.Seen = links(p.Runs, name)
		if severalManagers {
			card.Title = rank.CandidatePrefix(p.Worst.Manager) + card.Title
		}
		cards = append(cards, card)
	}
	return cards
}

// links lists the names of runs like [rank.Names]. Each name links to the first run with that name, if the page has that run.
func links(runs []*run, name func(*run) string) template.HTML {
	byName := map[string]string{}
	return template.HTML(rank.Names(runs, func(r *run) string {
		html := template.HTMLEscapeString(name(r))
		link := html
		if r.ID != "" {
			link = fmt.Sprintf(`<a href="#run=%s">%s</a>`, r.ID, html)
		}
		byName[html] = cmp.Or(byName[html], link)
		return byName[html]
	}))
}

func cardOf(p *rank.Problem[*run], name func(*run) string) problem {
	v := p.Verdict
	v.Evidence = rank.Headline(v.Evidence) // the full evidence is shown with the run's verdicts
	card := problem{
		Description: rank.Describe(v), Name: v.Diagnosis, Status: rank.Status(v), Schedule: v.Trial, Again: cmp.Or(v.Again, p.Worst.Again),
	}
	if c, ok := p.Worst.shrunkFor(p.Verdict); ok {
		card.Schedule = c.parsed.Line()
		card.Cause = c.Inevitable.Text
	}
	if len(v.Story) > 0 {
		card.Title = "The" + strings.TrimPrefix(card.Title, "the")
		card.Symptom, card.Details, _ = strings.Cut(v.Symptom, "\n")
		card.Story = v.Story
	}
	if d, ok := diagnosis.For(v); ok {
		// Use the bare fix. The description from package rank also refers to the explain command, which the reader may not have.
		card.Fix = d.Fix
		except, helps := rank.HAProxyHelps(p)
		card.HAProxyHelps, card.Except = helps, rank.Names(except, name)
	}
	return card
}

package soak

import (
	"cmp"
	"maps"
	"slices"
)

// groups returns the failure groups, largest first. A failure that was not analysed goes into its check's group, unless another failure of
// that check was explained; then it is in no group.
func (t *tally) groups() ([]Group, []Unexplained) {
	groups := map[string]*Group{}
	rest := map[string]*Group{} // the failures that were not analysed, by check
	explained := map[string]bool{}
	for _, seed := range slices.Sorted(maps.Keys(t.failures)) {
		f := t.failures[seed]
		for i, v := range f.failed {
			switch g := f.group(seed, v); {
			case slices.ContainsFunc(f.failed[:i], func(o Failure) bool { return o.Oracle == v.Oracle }): // a run counts once
			case g.Key == v.Oracle:
				addToGroup(rest, g.Key, g)
			default:
				explained[v.Oracle] = true
				addToGroup(groups, g.Key, g)
			}
		}
	}
	unexplained := []Unexplained{}
	for _, oracle := range slices.Sorted(maps.Keys(rest)) {
		if explained[oracle] {
			unexplained = append(unexplained, Unexplained{oracle, rest[oracle].Count})
		} else {
			groups[oracle] = rest[oracle]
		}
	}
	return largestFirst(groups), unexplained
}

// diagnoses returns a group for each key and diagnosis, largest first.
func (t *tally) diagnoses() []Group {
	groups := map[string]*Group{}
	for _, seed := range slices.Sorted(maps.Keys(t.failures)) {
		f := t.failures[seed]
		for _, v := range f.failed {
			if g := f.group(seed, v); g.Diagnosis != "" {
				addToGroup(groups, g.Key+"\n"+g.Diagnosis, g)
			}
		}
	}
	return largestFirst(groups)
}

// group returns the group that one of a run's failures would begin.
func (f failure) group(seed uint64, v Failure) Group {
	g := Group{
		Key: v.Oracle, Oracle: v.Oracle, Seed: seed, Evidence: v.Evidence, Diagnosis: v.Diagnosis, Symptom: v.Symptom, Again: f.again,
	}
	i := slices.IndexFunc(f.explained, func(e Explained) bool { return e.Oracle == v.Oracle })
	if i < 0 {
		return g
	}
	e := f.explained[i]
	g.Kind, g.Cause, g.File = e.Kind, e.Text, e.File
	if e.Problem != "" {
		g.Kind, g.Cause = noCause, "none was found: "+firstLine(e.Problem)
	}
	g.Key += ": " + g.Kind
	return g
}

func largestFirst(groups map[string]*Group) []Group {
	list := []Group{}
	for _, g := range groups {
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b Group) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Key, b.Key), cmp.Compare(a.Diagnosis, b.Diagnosis))
	})
	return list
}

// noCause is the Kind of failures whose cause was not found.
const noCause = "no cause found"

// addToGroup counts a failure in its group, and begins the group with it if it is the first.
func addToGroup(groups map[string]*Group, key string, g Group) {
	if groups[key] == nil {
		groups[key] = &g
	}
	groups[key].Count++
}

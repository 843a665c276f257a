package point

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pingcap/failpoint"

	"github.com/stormwatch/stormwatch/internal/suggest"
)

// Switch is a failpoint that was enabled externally: by GO_FAILPOINTS, failpoint's HTTP handler, or failpoint.Enable. Cluster, Member and
// Name are the parts of its path. Parts that the path lacks are empty.
type Switch struct {
	Path    Path
	Cluster string
	Member  string
	Name    Name
	Terms   string
}

func (s Switch) String() string { return string(s.Path) + "=" + s.Terms }

// Decisions returns the decisions other than Pass that the terms can produce. It returns none if the terms cannot be parsed.
func (s Switch) Decisions() []Decision {
	all, _ := parseTerms(s.Terms)
	return slices.DeleteFunc(all, func(d Decision) bool { return d.Kind == Pass })
}

// Outside returns the failpoints under the board's path prefix that were enabled externally, sorted by path.
func (b *Board) Outside() []Switch {
	b.mu.Lock()
	defer b.mu.Unlock()
	var outside []Switch
	for _, path := range failpoint.List() { // List returns the paths sorted
		rest, ours := strings.CutPrefix(path, b.namespace.prefix())
		if !ours || b.namespace == 1 && inOtherNamespace(rest) {
			continue
		}
		terms, err := failpoint.Status(path)
		if stack := b.stacks[Path(path)]; len(stack) > 0 {
			if stack[0].board != nil {
				continue
			}
			// The registry has the terms of a fault for now, and the board will put the external terms back.
			terms, err = stack[0].terms, nil
		}
		if err != nil {
			continue // the failpoint is disabled
		}
		outside = append(outside, parseSwitch(Path(path), rest, terms))
	}
	return outside
}

// parseSwitch takes a path apart. rest is the path without the board's prefix.
func parseSwitch(p Path, rest, terms string) Switch {
	s := Switch{Path: p, Terms: terms}
	s.Cluster, rest, _ = strings.Cut(rest, "/")
	member, name, _ := strings.Cut(rest, "/")
	s.Member, s.Name = member, Name(name)
	return s
}

// CheckSwitch validates a failpoint that is about to be enabled externally. It returns an error if the terms are not allowed, or if the
// failpoint would have no effect on the given clusters; see [Board.CheckOutside].
func (b *Board) CheckSwitch(p Path, terms string, clusters map[string][]string) error {
	rest, ours := strings.CutPrefix(string(p), b.namespace.prefix())
	if !ours {
		return fmt.Errorf("fault point %s: want a path that begins with %s", p, b.namespace.prefix())
	}
	s := parseSwitch(p, rest, terms)
	if err := s.check(clusters); err != nil {
		return fmt.Errorf("fault point %s: %w", s, err)
	}
	return nil
}

// inOtherNamespace reports whether rest, a path without "stormwatch/", begins with a number and so belongs to another board.
func inOtherNamespace(rest string) bool {
	number, _, _ := strings.Cut(rest, "/")
	_, err := strconv.Atoi(number)
	return err == nil
}

// CheckOutside returns an error for each externally enabled failpoint that can have no effect. That is the case if its cluster, member or
// name does not exist, if it does not support its terms, or if the "stormwatch/" prefix is misspelled. clusters maps each cluster to its
// members' names. The error suggests the closest valid names.
func (b *Board) CheckOutside(clusters map[string][]string) error {
	var errs []error
	for _, s := range b.Outside() {
		if err := s.check(clusters); err != nil {
			errs = append(errs, fmt.Errorf("fault point %s, enabled externally: %w", s, err))
		}
	}
	for _, path := range failpoint.List() {
		_, off := failpoint.Status(path)
		if meant := intendedPath(path, clusters); meant != "" && off == nil {
			errs = append(errs, fmt.Errorf("fault point %s, enabled externally, has no effect: want %s", path, meant))
		}
	}
	return errors.Join(errs...)
}

// intendedPath returns the corrected path if path names a member's failpoint but has a wrong or missing "stormwatch/" prefix. For any other
// path it returns "", because the manager may have failpoints of its own.
func intendedPath(path string, clusters map[string][]string) string {
	prefix := namespace(1).prefix()
	if strings.HasPrefix(path, prefix) {
		return ""
	}

	for rest := path; rest != ""; _, rest, _ = strings.Cut(rest, "/") {
		s := parseSwitch(Path(path), rest, "")
		if slices.Contains(clusters[s.Cluster], s.Member) && s.Name != "" {
			return prefix + rest
		}
	}
	return ""
}

func (s Switch) check(clusters map[string][]string) error {
	members, ok := clusters[s.Cluster]
	if !ok {
		return fmt.Errorf("no cluster is called %q; %s", s.Cluster, suggest.Offer(s.Cluster, slices.Sorted(maps.Keys(clusters))))
	}
	if !slices.Contains(members, s.Member) {
		return fmt.Errorf("cluster %s has no member %q; %s", s.Cluster, s.Member, suggest.Offer(s.Member, members))
	}
	peers := slices.DeleteFunc(slices.Clone(members), func(m string) bool { return m == s.Member })
	base, _, _ := strings.Cut(string(s.Name), "/")
	switch points := memberPoints(peers); {
	case base == request && s.Name.Kinds() == nil:
		return fmt.Errorf("there is no point %q: want a client's number and a kind of request, such as request/1/Put:/shop/*", s.Name)
	case base != request && base != string(WatchEvent) && !slices.Contains(points, s.Name):
		return fmt.Errorf("member %s/%s has no point %q; %s", s.Cluster, s.Member, s.Name, suggest.Offer(string(s.Name), points))
	}
	if _, err := parseTerms(s.Terms); err != nil {
		return err
	}
	for _, d := range s.Decisions() {
		if kinds := s.Name.Kinds(); !slices.Contains(kinds, d.Kind) {
			return fmt.Errorf("terms %s: %v means nothing at %s, which understands %v", s.Terms, d.Kind, s.Name, kinds)
		}
	}
	return nil
}

package chaos

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

// Entry is one word of Options.With or Options.Without, such as "refused@Range:cache.go". It selects faults by their kind, and optionally
// by the method and the file of their point. It has no line number, because any edit could change that.
type Entry struct {
	fault        *kind
	method, file string
}

func (e Entry) String() string {
	if e.method == "" {
		return e.fault.name
	}
	return e.fault.name + "@" + lineName(e.method, e.file)
}

// ParseEntries reads entries that are separated by spaces or commas.
func ParseEntries(text string) (entries []Entry, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		e, err := parseEntry(word)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", word, err)
		}
		if !slices.Contains(entries, e) {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

var fileRE = regexp.MustCompile(`^[^:/]+\.go$`)

func parseEntry(word string) (Entry, error) {
	name, place, hasPlace := strings.Cut(word, "@")
	method, file, hasFile := strings.Cut(place, ":")
	methods := append(request.AllMethods(), eventMethod, settleMethod)
	e := Entry{fault: kindNamed(name), method: method, file: reservedRE.ReplaceAllString(file, "-")}
	switch {
	case e.fault == nil:
		return e, suggest.Unknown("fault", name, KindNames())
	case method == "Get":
		return e, errors.New("etcd calls that method Range")
	case hasPlace && !slices.Contains(methods, method):
		return e, suggest.Unknown("method", method, methods)
	case hasFile && !fileRE.MatchString(file):
		return e, errors.New("want a file without a folder or a line, as in refused@Range:cache.go")
	}
	return e, nil
}

// txnRE matches the method names of transactions. A point names a transaction after its content, but the entry "Txn" selects them all.
var txnRE = regexp.MustCompile(`^(Txn|CompareAnd)`)

func (e Entry) matches(p placement) bool {
	if e.fault != p.fault || e.method == "" {
		return e.fault == p.fault
	}
	method, files := p.place()
	if e.method == "Txn" && txnRE.MatchString(method) {
		method = e.method
	}
	return e.method == method && (e.file == "" || slices.Contains(files, e.file))
}

var lineNumberRE = regexp.MustCompile(`:\d+-?`)

// place returns the method of the placement's point, and the files in its call site. The first file is the user's, or "" if the call site
// is unknown.
func (p placement) place() (method string, files []string) {
	method, site, _ := strings.Cut(p.line(), ":")
	return method, lineNumberRE.Split(site, -1)
}

// Filter chooses the faults of a test.
type Filter struct {
	// With adds optional faults, and Without removes any.
	With, Without []Entry
	// Only, if it is not nil, restricts the kinds of fault to those for which it returns true. Unlike with Without, the summary does not
	// count what it leaves out.
	Only func(kind string) bool
}

func firstMatch(entries []Entry, p placement) (Entry, bool) {
	for _, e := range entries {
		if e.matches(p) {
			return e, true
		}
	}
	return Entry{}, false
}

// offers reports whether p's fault may be tried: Only allows it, and it is either tried by default or listed in With.
func (f Filter) offers(p placement) bool {
	if f.Only != nil && !f.Only(p.fault.name) {
		return false
	}
	_, wanted := firstMatch(f.With, p)
	return wanted || !p.fault.optional
}

func (f Filter) removes(p placement) bool {
	_, removed := firstMatch(f.Without, p)
	return removed
}

// acceptsSlowLoss reports whether Without leaves out the fault "lost" at a point, and With does not list the fault "deadline" there. The
// caller then leaves out "deadline" too, because on a write without a deadline it is just a slow way to lose the response.
func (f Filter) acceptsSlowLoss(point string) bool {
	_, wanted := firstMatch(f.With, placement{fault: kindNamed("deadline"), point: point})
	return !wanted && f.removes(placement{fault: kindNamed("lost"), point: point})
}

// Removes reports whether Without leaves out a kind of fault altogether.
func (f Filter) Removes(name string) bool {
	return slices.Contains(f.Without, Entry{fault: kindNamed(name)})
}

// wantsLogins reports whether With lists a fault that hits a login.
func (f Filter) wantsLogins() bool {
	return slices.ContainsFunc(f.With, Entry.NeedsAuth)
}

// NeedsAuth reports whether the entry is about a fault at a login.
func (e Entry) NeedsAuth() bool { return e.fault.at == isLogin }

// Unasked returns the names of the optional faults that neither With nor Without lists. Faults on logins are included only if auth is true.
func (f Filter) Unasked(auth bool) (unasked []string) {
	for _, k := range kinds {
		if k.at == isLogin && !auth {
			continue
		}
		mentions := func(e Entry) bool { return e.fault == k }
		if k.optional && !slices.ContainsFunc(slices.Concat(f.With, f.Without), mentions) {
			unasked = append(unasked, k.name)
		}
	}
	return unasked
}

// NeedingMembers returns the names of the faults that the filter allows, and that need a cluster of several members.
func (f Filter) NeedingMembers() (names []string) {
	for _, k := range kinds {
		mentions := func(e Entry) bool { return e.fault == k }
		wanted := !k.optional || slices.ContainsFunc(f.With, mentions)
		allowed := f.Only == nil || f.Only(k.name)
		if k.needs&replicated != 0 && wanted && allowed && !f.Removes(k.name) {
			names = append(names, k.name)
		}
	}
	return names
}

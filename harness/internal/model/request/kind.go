package request

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

// Kind is a method and the [Pattern] of its keys. The requests about leases have no key.
type Kind struct{ Method, Key string }

// Class is a set of methods that can go wrong in the same ways.
type Class uint8

// The classes. Swap is a write with a comparison. Lease covers grants, renewals and revocations. Snapshot is a class of its own because a
// fault has to refuse that call: clientv3 would hide a timeout by retrying.
const (
	Read Class = 1 << iota
	Write
	Swap
	Lease
	Watch
	Snapshot
)

var classes = map[string]Class{
	"Range": Read, "PartialRange": Read, "TxnRange": Read, "Watch": Watch,
	"Put": Write, "Delete": Write, "TxnPut": Write, "TxnDelete": Write, "CompareAndPut": Swap, "CompareAndDelete": Swap,
	"Lock": Write, "Unlock": Write, "Campaign": Write, "Proclaim": Write, "Resign": Write,
	"LeaseGrant": Lease, "LeaseKeepAlive": Lease, "LeaseRevoke": Lease,
}

// Class returns the class of the kind's method.
func (k Kind) Class() Class { return classes[k.Method] | otherClasses[k.Method] }

// Methods returns the sorted names of the methods that belong to any class in c.
func (c Class) Methods() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(classes)), func(method string) bool { return classes[method]&c == 0 })
}

// Includes reports whether a request of another kind counts as one of k. Without a key, k stands for all requests of its method, and
// each * in its key stands for any text.
func (k Kind) Includes(other Kind) bool {
	if k.Method != other.Method {
		return false
	}
	return k.Key == "" || matches(k.Key, other.Key)
}

// matches reports whether a key fits a pattern. Unlike in path.Match, a * also covers slashes.
func matches(pattern, key string) bool {
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return pattern == key
	}

	rest, found := strings.CutPrefix(key, parts[0])
	if !found {
		return false
	}

	last := len(parts) - 1
	for _, part := range parts[1:last] {
		_, rest, found = strings.Cut(rest, part)
		if !found {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[last])
}

// Phrase names the kind in a sentence: "Put of /shop/limit".
func (k Kind) Phrase() string {
	if k.Key == "" {
		return k.Method
	}
	return k.Method + " of " + k.Key
}

// reserved matches the characters that may have a meaning in a schedule, in GO_FAILPOINTS or in a shell.
var reserved = regexp.MustCompile(`[^\w\pL\pM\pN/*.:@~+-]`)

// String returns the kind as [Parse] reads it: "Put:/shop/limit". Reserved characters are escaped as in a URL.
func (k Kind) String() string {
	if k.Key == "" {
		return k.Method
	}
	return k.Method + ":" + reserved.ReplaceAllStringFunc(k.Key, escape)
}

func escape(char string) string {
	var escaped strings.Builder
	for _, b := range []byte(char) {
		fmt.Fprintf(&escaped, "%%%02X", b)
	}
	return escaped.String()
}

// Parse parses a kind in the format of [Kind.String]. The kind's method must belong to one of the classes in the set of.
func Parse(text string, of Class) (Kind, error) {
	method, escaped, _ := strings.Cut(text, ":")
	key, err := url.PathUnescape(escaped)
	k := Kind{method, Pattern(delivery.Range{Key: key})}
	switch {
	case k.Class() == 0:
		return Kind{}, suggest.Unknown("method", method, of.Methods())
	case k.Class()&of == 0:
		return Kind{}, fmt.Errorf("it cannot hit a %s, only %s", method, strings.Join(of.Methods(), ", "))
	case err != nil:
		return Kind{}, fmt.Errorf("%q has an invalid escape: write %% as %%25", escaped)
	case k.Class() == Lease && key != "":
		return Kind{}, fmt.Errorf("a %s has no key", method)
	}
	return k, nil
}

var (
	uuidOrIP = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9]+(\.[0-9]+){3}`)
	longWord = regexp.MustCompile(`[0-9A-Za-z]{8,}`)
	variable = regexp.MustCompile(`(\*|[0-9]{3,})+`)
	notASCII = regexp.MustCompile(`[^ -~]+`)
)

// maxPattern is the length at which a pattern is cut off.
const maxPattern = 120

// Pattern returns a key or a prefix with * in place of whatever may differ between runs: UUIDs, IPv4 addresses, long numbers, long words
// with a digit, and binary data. A prefix ends in * too.
func Pattern(keys delivery.Range) string {
	text := maskBinary(keys.Key)
	if keys.End != "" {
		text += "*"
	}

	// A trial calls this for every request and sample, so each expression runs only if it can change the text.
	if strings.Count(text, "-") >= 4 || strings.Count(text, ".") >= 3 {
		text = uuidOrIP.ReplaceAllString(text, "*")
	}
	if hasDigit(text) {
		text = longWord.ReplaceAllStringFunc(text, maskIfDigit)
	}
	if hasDigit(text) || strings.Contains(text, "**") {
		text = variable.ReplaceAllString(text, "*")
	}

	if len(text) > maxPattern+1 {
		head := strings.ToValidUTF8(text[:maxPattern], "") // the cut may split a character
		return strings.TrimSuffix(head, "*") + "*"
	}
	return text
}

func hasDigit(text string) bool { return strings.ContainsAny(text, "0123456789") }

func maskIfDigit(word string) string {
	if hasDigit(word) {
		return "*"
	}
	return word
}

// maskBinary finds the slash-separated segments of a key that contain binary data, and replaces everything but printable ASCII in them with
// *. Valid non-ASCII characters in such a segment are masked too, because binary data may form one by accident.
func maskBinary(key string) string {
	isBinary := func(r rune) bool { return r == utf8.RuneError || !unicode.IsGraphic(r) }

	segments := strings.Split(key, "/")
	for i, segment := range segments {
		if strings.ContainsFunc(segment, isBinary) {
			segments[i] = notASCII.ReplaceAllString(segment, "*")
		}
	}
	return strings.Join(segments, "/")
}

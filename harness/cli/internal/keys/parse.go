package keys

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/stormwatch/stormwatch/internal/text"
)

// savedKeys is the content of a --keys file. Its fields are exported for gob.
type savedKeys struct {
	Values map[string]string
	// Leased is the set of keys that had a lease.
	Leased map[string]bool
	// Size is the file's size in bytes.
	Size int
}

// maxRequestBytes is etcd's default limit.
const maxRequestBytes = 3 << 19

// jsonObject is one top-level object of the file.
type jsonObject map[string]json.RawMessage

// keysParser holds the state of parseKeys.
type keysParser struct {
	savedKeys
	content string
	start   int // the offset of the current object
	// missing is the number of keys that the last export left out because of --limit. The next export in the file may supply them.
	missing int64
	// exported counts the entries in all exports. valued counts those that have a value, and paths those whose key begins with a slash
	// before base64 decoding.
	exported, valued, paths int
	// logged is set if the last object was a log line of etcdctl.
	logged bool
}

// parseKeys reads one or more JSON objects, each printed by etcdctl or etcd's JSON API, or with plain keys and values.
func parseKeys(content string) (*savedKeys, error) {
	p := keysParser{savedKeys: savedKeys{Values: map[string]string{}, Leased: map[string]bool{}, Size: len(content)}, content: content}
	for i, r := range content {
		if r == utf8.RuneError && !strings.HasPrefix(content[i:], string(utf8.RuneError)) {
			return nil, p.errorAt(i, "the byte 0x%X is not UTF-8: save the file as UTF-8, not as ANSI or Windows-1252", content[i])
		}
	}
	for objects := json.NewDecoder(strings.NewReader(content)); ; {
		p.start = len(content) - len(strings.TrimLeft(content[objects.InputOffset():], " \t\n"))
		var object jsonObject
		err := objects.Decode(&object)
		switch _, invalid := errors.AsType[*json.SyntaxError](err); {
		case strings.HasPrefix(content[p.start:], "Error: "), errors.Is(err, io.EOF) && p.logged:
			return nil, p.errorAt(min(p.start, len(content)-1), "it is a message of etcdctl, so the export failed")
		case errors.Is(err, io.EOF):
			return &p.savedKeys, p.check()
		case invalid:
			return nil, p.syntaxError(text.ExplainJSON(objects, err))
		case errors.Is(err, io.ErrUnexpectedEOF):
			return nil, p.errorAt(len(content)-1, "the file is cut off: %v", err)
		case err != nil:
			return nil, p.errorAt(p.start, "it is not a JSON object")
		// Skip log lines. With 2>&1 or docker exec -t, etcdctl's warnings end up in the output of a successful export.
		case object.isLogLine():
		case strings.HasPrefix(string(object["kvs"]), "[") || strings.Contains(string(object["header"]), `"revision"`):
			err = p.addExport(object)
		default:
			err = p.addPlain(object)
		}
		if err != nil {
			return nil, err
		}
		p.logged = object.isLogLine()
	}
}

// isLogLine reports whether the object is a line of the log of etcd's tools.
func (o jsonObject) isLogLine() bool {
	levels := []string{`"debug"`, `"info"`, `"warn"`, `"error"`, `"dpanic"`, `"panic"`, `"fatal"`}
	return slices.Contains(levels, string(o["level"])) && o["ts"] != nil && o["msg"] != nil
}

var commentRE = regexp.MustCompile(`^(//|/\*|#)`)

// syntaxError returns the error for a current object that is not valid JSON. It recognizes comments and trailing commas, which people add
// when they edit a file by hand.
func (p *keysParser) syntaxError(cause error) error {
	offset := p.start
	// Parse the object again by itself, because a Decoder's error offset is inexact after its first object.
	err := json.Unmarshal([]byte(p.content[p.start:]), new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		offset += int(syntax.Offset) - 1
	}

	before := strings.TrimRight(p.content[:offset], " \t\r\n")
	switch rest := p.content[offset:]; {
	case commentRE.MatchString(rest):
		return p.errorAt(offset, "it has a comment, which JSON does not allow: remove it")
	case offset == p.start && strings.HasPrefix(rest, ","), strings.HasSuffix(before, ",") && strings.IndexAny(rest, "}]") == 0:
		return p.errorAt(len(before)-1, "it has a trailing comma, which JSON does not allow: remove it")
	}
	return p.errorAt(offset, "%v", cause)
}

// errorAt returns an error that names the line of an offset.
func (p *keysParser) errorAt(offset int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", 1+strings.Count(p.content[:max(offset, 0)], "\n"), fmt.Sprintf(format, args...))
}

// errorIn returns an error that names the line of a string in the current object.
func (p *keysParser) errorIn(s, format string, args ...any) error {
	return p.errorAt(p.start+max(0, strings.Index(p.content[p.start:], `"`+s+`"`)), format, args...)
}

func (p *keysParser) add(key, value string, leased bool) error {
	if key == "" || len(key)+len(value) > maxRequestBytes {
		return p.errorIn(key, "etcd would refuse the key %.100q, which is empty or larger than 1.5 MiB", key)
	}
	p.Values[key] = value
	if delete(p.Leased, key); leased {
		p.Leased[key] = true
	}
	return nil
}

// otherOutputs describes JSON objects that people save by mistake in place of an export. Without this list, their fields would be loaded as
// keys. required and optional are space-separated field names.
var otherOutputs = []struct{ required, optional, cause string }{
	{"code message", "error details", "it is an error message of etcd's JSON API, so the export failed"},
	{"code error", "details", "it is an error message of etcd's JSON API, so the export failed"},
	{"errorCode message", "cause index", "it is an error message of etcd's v2 API, so the export failed"},
	{"action node", "prevNode", "it is a response of etcd's v2 API"},
	{"Header Events", "CompactRevision Canceled Created CancelReason", "it is the output of etcdctl watch"},
	{"header members", "", "it is the output of etcdctl member list"},
	{"cluster_id member_id raft_term", "revision leases id ttl granted-ttl keys ID TTL Error", "it is the output of etcdctl lease"},
	{"hash revision totalKey totalSize", "version", "it is the status of a snapshot"},
	{"key value", "create_revision mod_revision version lease", singleEntry},
	{"Key Value", "CreateRevision ModRevision Version Lease", singleEntry},
	{"key mod_revision", "create_revision version lease", singleEntry},
}

const singleEntry = "it is a single entry, as jq extracts it, which does not show whether its key and value are base64: leave out jq"

// addPlain adds an object of keys and values.
func (p *keysParser) addPlain(object jsonObject) error {
	for _, other := range otherOutputs {
		if object.hasOnly(strings.Fields(other.required), strings.Fields(other.optional)) {
			return p.errorAt(p.start, "%s", other.cause)
		}
	}
	if len(object) == 1 && strings.HasPrefix(string(object["result"]), `{"header":`) {
		return p.errorAt(p.start, "it is a message of a watch of etcd's JSON API")
	}
	for key, raw := range object {
		value := string(raw) // anything but a string is stored as JSON
		_ = json.Unmarshal(raw, &value)
		if err := p.add(key, value, false); err != nil {
			return err
		}
	}
	return nil
}

// hasOnly reports whether the object has all required fields, and otherwise only optional ones.
func (o jsonObject) hasOnly(required, optional []string) bool {
	for field := range o {
		if !slices.Contains(required, field) && !slices.Contains(optional, field) {
			return false
		}
	}
	return !slices.ContainsFunc(required, func(field string) bool { return o[field] == nil })
}

// addExport adds a response to a range request.
func (p *keysParser) addExport(object jsonObject) error {
	var kvs []struct {
		Key   string
		Value *string
		Lease json.RawMessage // a number, or a string in the JSON API
	}
	if object["kvs"] != nil && json.Unmarshal(object["kvs"], &kvs) != nil {
		return p.errorIn("kvs", `"kvs" is not a list of objects whose "key" and "value" are strings`)
	}
	var number json.Number
	_ = json.Unmarshal(object["count"], &number) // a file that was written by hand has no count
	count, _ := number.Int64()
	// After a truncated export, this one must be the next page. Its count may be one higher, since a page may repeat the last key of the
	// previous page.
	if p.missing > 0 && count != p.missing && count != p.missing+1 {
		return p.incomplete()
	}
	if p.missing = 0; string(object["more"]) == "true" {
		p.missing = max(1, count-int64(len(kvs)))
	} else if len(kvs) == 0 && count > 0 {
		return p.errorAt(p.start, "the export counts keys but lists none: save it without --count-only")
	}
	for _, kv := range kvs {
		key, err := base64.StdEncoding.DecodeString(kv.Key)
		if err != nil {
			return p.errorIn(kv.Key, "the key %.100q is not base64", kv.Key)
		}
		var value []byte
		if kv.Value != nil {
			p.valued++
			if value, err = base64.StdEncoding.DecodeString(*kv.Value); err != nil {
				return p.errorIn(kv.Key, "the value of %.100q is not base64", key)
			}
		}
		if p.exported++; strings.HasPrefix(kv.Key, "/") {
			p.paths++
		}
		leased := strings.Trim(string(kv.Lease), `"0x`) != "" && string(kv.Lease) != "null"
		if err := p.add(string(key), string(value), leased); err != nil {
			return err
		}
	}
	return nil
}

func (p *keysParser) incomplete() error {
	return fmt.Errorf(`the export is incomplete ("more":true), and lacks %d of its keys: save it without --limit`, p.missing)
}

// check returns an error for the mistakes that can be detected only after the whole file has been read.
func (p *keysParser) check() error {
	switch {
	case p.missing > 0:
		return p.incomplete()
	case len(p.Values) == 0:
		return errors.New("it has no keys")
	// Keys that the user has already decoded can get this far, because a path such as /app/key happens to be valid base64.
	case p.exported > 0 && p.paths == p.exported:
		return errors.New(`the keys in "kvs" are paths, not base64: do not decode them`)
	// No values suggests --keys-only. An export of only leased keys is exempt, because lock keys really have no values.
	case p.valued == 0 && p.exported >= len(p.Values) && len(p.Leased) < len(p.Values):
		return errors.New(`no key has a value: save it without --keys-only, or write empty values as {"/shop/flag": ""}`)
	}
	return nil
}

package config

import (
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"
)

// token matches what matters for finding keys: strings and comments, whose contents are ignored, and the characters around keys and values.
var token = regexp.MustCompile(`(?s)"""(?:\\.|[^\\])*?"{3,5}|'''.*?'{3,5}|"(?:\\.|[^"\\])*"|'[^']*'|#[^\n]*|[\[\]{}=\n]`)

// keyPosition is where a key or a table appears in the file.
type keyPosition struct {
	// key is the whole key, such as proxy.backend-clusters.name.
	key  string
	line int
	// cluster is the cluster's index in the list; -1 before the first.
	cluster int
}

type keyPositions []keyPosition

// locate finds the line of each key in valid TOML text. The TOML library returns the keys in order, but without line numbers. A cluster in
// an inline list has no key of its own, so it is recorded under the list's key.
func locate(text string, keys []toml.Key) keyPositions {
	var found keyPositions
	line, depth, cluster := 1, 0, -1
	list := -1 // the depth of the enclosing inline list of clusters
	begins := true
	for _, t := range token.FindAllString(text, -1) {
		header := t == "[" && depth == 0 && begins
		switch {
		case header || t == "=":
			key := keys[0].String()
			keys = keys[1:]
			clusters := strings.EqualFold(key, clustersKey)
			if clusters && header {
				cluster++
			}
			if clusters && !header {
				list = depth
			} else if depth <= list {
				list = -1
			}
			found = append(found, keyPosition{key, line, cluster})
		case t == "{" && list >= 0 && depth == list+1:
			cluster++
			found = append(found, keyPosition{clustersKey, line, cluster})
		}
		switch t {
		case "[", "{":
			depth++
		case "]", "}":
			depth--
		}
		line += strings.Count(t, "\n")
		begins = t == "\n"
	}
	return found
}

// line returns the line of a key, within the given cluster unless that is negative. It falls back to the enclosing table, then to 0.
func (p keyPositions) line(cluster int, key string) int {
	for ; key != ""; key = parent(key) {
		for _, at := range p {
			if strings.EqualFold(at.key, key) && (cluster < 0 || at.cluster == cluster) {
				return at.line
			}
		}
	}
	return 0
}

// parent returns the key of the enclosing table; empty for a top-level key.
func parent(key string) string { return key[:max(0, strings.LastIndexByte(key, '.'))] }

package config

import (
	"math"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// knownKeys are the keys that this package reads.
var knownKeys = slices.Concat(
	[]string{"proxy.pd-addrs", clustersKey, clustersKey + ".name", clustersKey + ".pd-addrs", clustersKey + ".ns-servers"},
	tlsKeys(clustersKey+".cluster-tls"), tlsKeys("security.cluster-tls"),
)

func tlsKeys(table string) []string {
	return []string{table, table + ".ca", table + ".cert", table + ".key", table + ".skip-ca", table + ".min-tls-version"}
}

// clusterKeyNames are the keys that configure clusters. They are reported as misplaced if they appear at the top level or in the wrong
// table under proxy.
var clusterKeyNames = []string{"backend-clusters", "pd-addrs", "ns-servers", "cluster-tls"}

// closestKey returns the known key that a key in the file matches or was probably meant to be, or "" for an unrelated key. Most of
// TiProxy's keys are unrelated, and newer versions have different ones.
func closestKey(key string) string {
	key = strings.ToLower(key)
	table := parent(key)
	name := strings.TrimPrefix(key, table+".")
	strict := table == clustersKey || strings.HasPrefix(table, clustersKey+".")
	inProxy := table == "" || table == "proxy" || strings.HasPrefix(table, "proxy.")
	nearest, least := "", math.MaxInt
	for _, known := range knownKeys {
		knownName := strings.TrimPrefix(known, parent(known)+".")
		distance, maxEdits := text.EditDistance(key, known), min(2, (len(knownName)+1)/4)
		misplaced := inProxy && slices.Contains(clusterKeyNames, knownName) && text.EditDistance(name, knownName) <= maxEdits
		if (strict || misplaced || distance <= maxEdits) && distance < least {
			nearest, least = known, distance
		}
	}
	return nearest
}

func (p *parser) rejectUnknownKeys() {
	refused := ""
	for _, at := range p.positions {
		if refused != "" && strings.HasPrefix(at.key, refused+".") {
			continue // already reported with its table
		}
		if known := closestKey(at.key); known != "" && !strings.EqualFold(known, at.key) {
			refused = at.key
			p.errs = append(p.errs, &Error{
				File: p.name, Line: at.line, Key: at.key,
				Reason: "there is no such key; the nearest is " + known,
			})
		}
	}
}

package contract

import (
	"testing"
	"time"
)

// EndEachTurnAtOnce makes the searches take turns after each run, as on a very slow machine.
func EndEachTurnAtOnce() { deadlineOf = func(*testing.T) time.Time { return time.Time{} } }

// Promises returns the names of the promises of each kind.
func Promises() map[string][]string {
	all := map[string][]string{}
	for kind, rules := range map[string][]rule{
		"cache":        cacheRules(),
		"registration": registrationRules(),
		"election":     contestRules("leader"),
		"lock":         contestRules("holder"),
	} {
		for _, p := range rules {
			all[kind] = append(all[kind], p.name)
		}
	}
	return all
}

package contract

import (
	"testing"
	"time"
)

// EndEachTurnAtOnce makes a contract test switch to the search of another promise after every run, as it would on a very slow machine.
func EndEachTurnAtOnce() { deadlineOf = func(*testing.T) time.Time { return time.Time{} } }

// Promises returns the names of the promises for each kind of component, such as "cache" or "lock".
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

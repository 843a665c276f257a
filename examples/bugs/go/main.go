// Command go holds small etcd clients that each have one known bug, which Stormwatch should find. Its arguments are NAME bug|fixed
// URL,URL,...
package main

import (
	"log"
	"maps"
	"os"
	"slices"
	"strings"
)

var programs = map[string]func(e *etcd, bug bool){
	"dead-lease":            deadLease,
	"keeps-old-value":       keepsOldValue,
	"leaks-watches":         leaksWatches,
	"panics-on-compaction":  panicsOnCompaction,
	"registers-once":        registersOnce,
	"trusts-require-leader": trustsRequireLeader,
	"ttl-in-nanoseconds":    ttlInNanoseconds,
	"used-before-connected": usedBeforeConnected,
	"wins-without-key":      winsWithoutKey,
	"works-while-cut-off":   worksWhileCutOff,
}

func main() {
	args := os.Args[1:]
	if len(args) != 3 || programs[args[0]] == nil || args[1] != "bug" && args[1] != "fixed" {
		log.Fatalf("usage: %s %s bug|fixed URL,URL,...", os.Args[0], strings.Join(slices.Sorted(maps.Keys(programs)), "|"))
	}
	programs[args[0]](&etcd{members: strings.Split(args[2], ",")}, args[1] == "bug")
}

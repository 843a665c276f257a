package gobuild

// A loop that receives from a closed channel never blocks, and so stops a synctest bubble's clock. With streakEdits, each goroutine counts
// such receives, and periodically calls the function that was passed to goroutine.WatchStreaks. The new fields leave their structs in the
// same size classes, so no address on the heap changes.
//
// Nothing else depends on these edits, so an overlay leaves them out if they do not fit.
var streakEdits = []edit{
	{
		file:    "runtime/runtime2.go",
		changes: []change{after("\tbubble  *synctestBubble\n", "\n\tstormwatchStreak stormwatchStreak\n")},
	},
	{
		file: "runtime/synctest.go",
		changes: []change{
			after("// other sources of activity\n", "\n\tonLap func(goid uint64, laps int) // nil unless streaks are watched\n"),
		},
	},
	{
		// Reset the count when a goroutine exits, because the runtime reuses its g struct.
		file:    "runtime/proc.go",
		changes: []change{after("\tgp.bubble = nil\n", "\tgp.stormwatchStreak = stormwatchStreak{}\n")},
	},
	{
		// Reset the count when a select receives a real value. Otherwise the pauses would slow down a loop that also serves open channels.
		// Blocking does not reset it, or a loop that sends its zero values to another goroutine would go undetected.
		file: "runtime/select.go",
		changes: []change{
			before("\tgoto retc\n\nsend:\n", countClosed),
			before("\treturn casi, recvOK\n", "\tif recvOK {\n\t\tgetg().stormwatchStreak.receives = 0\n\t}\n"),
		},
	},
	{
		file: "runtime/chan.go",
		changes: []change{
			before("\t\t\treturn true, false\n\t\t}\n\t}\n", countClosed), // the fast path, which does not lock the channel
			before("\t\t\treturn true, false\n\t\t}\n\t\t//", countClosed),
		},
		appended: `
// stormwatchStreak counts a goroutine's receives from closed channels at one instant.
type stormwatchStreak struct {
	instant  int64
	receives int
}

//go:linkname stormwatchWatchStreaks
var stormwatchWatchStreaks = stormwatchSetOnLap

func stormwatchSetOnLap(onLap func(goid uint64, laps int)) { getg().bubble.onLap = onLap }

func stormwatchCountClosed() {
	const lap = 17 // a prime, so that laps end at each receive of a loop in turn
	gp := getg()
	if gp.bubble == nil || gp.bubble.onLap == nil || gp.m.locks != 0 {
		return
	}

	s := &gp.stormwatchStreak
	if s.instant != gp.bubble.now {
		*s = stormwatchStreak{instant: gp.bubble.now}
	}
	s.receives++
	if s.receives%lap == 0 {
		gp.bubble.onLap(gp.goid, s.receives/lap)
	}
}
`,
	},
}

const countClosed = "\tstormwatchCountClosed()\n"

package scenarios

// LogOrSkip lets TestScenarios, whose subtests run in workers, report as Test does.
var LogOrSkip = logOrSkip

// SlowLeaderDeposed lets a test choose a delay that is too short.
var SlowLeaderDeposed = slowLeaderDeposed

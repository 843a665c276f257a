package scenarios

// LogOrSkip lets TestScenarios, whose subtests run in workers, report as Test does.
var LogOrSkip = logOrSkip

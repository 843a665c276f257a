package scenarios

// LogOrSkip exports logOrSkip, so that TestScenarios can report each result in the same way as scenarios.Test. TestScenarios cannot call
// scenarios.Test, because its subtests run in worker processes.
var LogOrSkip = logOrSkip

// SlowLeaderDeposed exports the body of the scenario slow-leader-deposed, so that a test can run it with a disk delay that is too short to
// depose the leader.
var SlowLeaderDeposed = slowLeaderDeposed

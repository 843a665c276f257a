// Package selfcheck lets Stormwatch's own tests examine every run that they make.
package selfcheck

import "github.com/stormwatch/stormwatch/harness/record"

// Hook, if it is not nil, is called with the record of each judged run. hasRecoveryTime reports whether the run's result has a time in the
// column RECOVERY. Only package testutil/invariant sets Hook, and no user's program or test can import that package.
var Hook func(r *record.Record, hasRecoveryTime bool)

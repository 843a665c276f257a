package chaos

// PacedLoop is the check for a busy loop on a closed channel. Unlike with a [BusyLoop], the harness inserts sleeps into the loop, so
// virtual time advances and the run can finish.
const PacedLoop Check = "paced loop"

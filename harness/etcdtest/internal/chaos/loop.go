package chaos

// PacedLoop is the check for a busy loop on a closed channel. Unlike a [BusyLoop], it gets pauses, so its run goes on.
const PacedLoop Check = "paced loop"

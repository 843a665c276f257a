package proc

// MaxOutput is how many bytes of each stream a [Result] keeps. Both together fit into a line of [MaxLineLen] bytes as JSON.
const MaxOutput = 4 << 20

// Result is the outcome of one run of a [Runner]'s command.
type Result struct {
	// Output and Log are the first MaxOutput bytes of the command's standard output and standard error.
	Output, Log []byte
	// Status is the command's exit status, or -1 if it did not start or was killed. Failure describes a nonzero Status in words.
	Status   int
	Failure  string
	TimedOut bool
}

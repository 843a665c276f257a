package faultkind

// Harm is a set of the consequences of a fault that record.Effect, which describes single members, does not cover.
//
// Checks and diagnoses test for a harm instead of a fault's name, so that a user's own fault is judged like a built-in one. Only the
// diagnoses of trials use names, because trials inject only built-in faults.
type Harm uint16

const (
	// CutsPeers means that raft messages do not arrive at all. On a slow link they are only late.
	CutsPeers Harm = 1 << iota
	// DelaysEvents means that the events of watches arrive after a delay, while the fault lasts.
	DelaysEvents
	// DropsProgress means that responses to progress requests are lost.
	DropsProgress
	// DropsResponses means that a member executes calls of some method, and never answers them.
	DropsResponses
	// DropsNewWatches means that a member never answers requests for new watches.
	DropsNewWatches
	// DropsRenewals means that a member never answers lease renewals.
	DropsRenewals
	// BreaksName means that a member's host name does not resolve.
	BreaksName
	// DeletesKeys means that the client's keys are deleted, while their leases stay.
	DeletesKeys
	// SuspendsClient means that the client's process is frozen, and continues later.
	SuspendsClient
	// EndsClient means that the client's process is gone.
	EndsClient
	// OnlyDisconnects means that connections are closed or refused at once, so that none is left silent when the fault ends.
	OnlyDisconnects
)

// Has reports whether s contains at least one of the given harms.
func (s Harm) Has(harms Harm) bool { return s&harms != 0 }

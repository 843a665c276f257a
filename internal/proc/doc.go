// Package proc deals with the processes of the operating system. [Start] and [Runner] run a command so that it leaves no process behind,
// and [StartTrapped] intercepts a program's fsync calls. [FreePorts], [PeerPID] and [AvailableMemory] find the ports, the connections and
// the memory that processes have.
package proc

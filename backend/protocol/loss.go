package protocol

import "time"

// Loss is a node's report that it has discarded acknowledged writes to follow its master.
type Loss struct {
	At     time.Time `json:"at"`
	ReplID string    `json:"replid"`         // of the discarded data
	Epoch  uint64    `json:"epoch"`          // of the discarded data
	Master uint64    `json:"master"`         // the epoch of the master that the node follows
	File   string    `json:"file,omitempty"` // where in its dir the node has saved the writes

	// Unless is 0 if the master is known to lack the writes. Otherwise the master's history does not tell, and
	// they are lost unless every later master began at this offset or after it.
	Unless uint64 `json:"unless,omitempty"`
}

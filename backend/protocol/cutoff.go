package protocol

import "strings"

// Cutoff is a master's promise that it has sent its stream beyond Offset only to Receivers. The next process in
// that master's directory reports it in the reply to SEAL. Sentinels of 0.3.0 ignore it.
type Cutoff struct {
	RunID          string `json:"run_id"` // the master's; "" if there is no promise
	HoldersVersion uint64 `json:"holders_version"`
	Offset         int64  `json:"offset"`
	Receivers      string `json:"receivers"` // results of Receiver, separated by spaces
}

// Receiver names a replica in a Cutoff. The node ID tells it from a restored backup at its address, and the address
// from a clone of its disk.
func Receiver(nodeID, addr string) string { return nodeID + "@" + addr }

// Names returns the receivers one by one.
func (c Cutoff) Names() []string { return strings.Fields(c.Receivers) }

func (w *fieldWriter) cutoff(c Cutoff) {
	if c.RunID == "" {
		return
	}
	w.text("cutoff-run-id", c.RunID)
	w.number("cutoff-holders-version", int64(c.HoldersVersion))
	w.number("cutoff-offset", c.Offset)
	w.text("cutoff-receivers", c.Receivers)
}

func (r *fieldReader) cutoff() Cutoff {
	if !r.has("cutoff-run-id") {
		return Cutoff{}
	}
	return Cutoff{r.text("cutoff-run-id"), r.epoch("cutoff-holders-version"), r.number("cutoff-offset"), r.text("cutoff-receivers")}
}

// Package copies compares the data of a group's nodes while they serve, and repairs a replica that differs.
//
// The master's Coordinator appends orders to the replication stream, so every node's Copy obeys them at the same position.
// Replicas answer with reports on their replication connections. A false alarm must cost neither data nor service:
//
//  1. A difference counts only if the next round repeats it.
//  2. A node that differs stays fit. It replicates and acknowledges, and becomes the master if only it has a write. It
//     only stops answering the proxies.
//  3. A replica is repaired only if the master has a majority (see judge), and no write needs that replica. It saves its
//     data first. One replica is repaired at a time, and not again until it has been found equal.
//  4. Otherwise the data is disputed, and only an operator has any of it replaced.
package copies

import (
	"encoding/json"
	"strings"
)

// step is what an order asks for. Every order ends any other round. A verdict also ends a repair that is still saving.
type step string

const (
	stepPrepare step = "prepare" // start no automatic snapshot, because the store allows one walk at a time
	stepHash    step = "hash"    // hash the data as it is at this record
	stepVerdict step = "verdict"
	stepRepair  step = "repair"
)

// order is the content of the record hf:compare.
type order struct {
	Step  step     `json:"step"`
	Round string   `json:"round,omitempty"`
	To    []string `json:"to,omitempty"` // run IDs, so that a process which catches up obeys no old order
	Epoch uint64   `json:"epoch"`

	Buckets int     `json:"buckets,omitempty"`
	Listed  []int   `json:"listed,omitempty"` // the buckets whose keys are wanted
	Verdict verdict `json:"verdict,omitzero"`
	Forced  bool    `json:"forced,omitempty"` // an operator wants the repair
}

// report is the first line of REPLCONF COPY. After a round, the digest follows it.
type report struct {
	Version int    `json:"version"` // of the hash
	Addr    string `json:"addr"`
	Votes   bool   `json:"votes,omitempty"` // see stored
	Changed bool   `json:"changed,omitempty"`
	Led     bool   `json:"led,omitempty"`     // see Copy
	Wants   bool   `json:"wants,omitempty"`   // a comparison soon
	Verdict string `json:"verdict,omitempty"` // the round of the last one

	Round   string `json:"round,omitempty"` // the running one
	Ready   bool   `json:"ready,omitempty"`
	Percent int    `json:"percent,omitempty"`
	Error   string `json:"error,omitempty"`

	Repair      string `json:"repair,omitempty"` // the round of the last repair that has ended
	RepairError string `json:"repair-error,omitempty"`

	digest string // as JSON, which is too long to parse under the engine lock
}

func (r report) String() string { return encode(r) + "\n" + r.digest }

// parseReport returns the zero value for any other text.
func parseReport(text string) (r report) {
	line, digest, _ := strings.Cut(text, "\n")
	if json.Unmarshal([]byte(line), &r) != nil {
		return report{}
	}
	r.digest = digest
	return r
}

func encode(v any) string {
	text, _ := json.Marshal(v) // no field can fail to marshal
	return string(text)
}

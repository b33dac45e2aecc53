package protocol

import (
	"encoding/json"
	"time"

	"holdfast/backend/resp"
)

// Outage is the finding of a proxy or a sentinel that the master's data port does not answer it.
type Outage struct {
	Witness  string        `json:"witness"` // names the process that has checked
	Via      string        `json:"via"`     // the address at which a proxy watches the sentinel that it reports to
	RunID    string        `json:"run_id"`  // of the master
	Epoch    uint64        `json:"epoch"`
	For      time.Duration `json:"for"`      // how long every check has failed
	Connects bool          `json:"connects"` // the port accepts connections, and does not answer on them
	Reached  []string      `json:"reached"`  // the other nodes whose data ports answer the witness
}

// Args is the request by which a proxy reports the outage to a sentinel that has CapProgress.
func (o *Outage) Args(group string) []string {
	b, err := json.Marshal(o)
	if err != nil { // no field of an Outage can fail to marshal
		panic(err)
	}
	return []string{"HOLDFAST", "OUTAGE", group, string(b)}
}

// TakesOutages reports whether a sentinel's answer to DeclareArgs shows that it has CapProgress.
func TakesOutages(hello resp.Value) bool { return readFields("HELLO", hello).has("identity") }

// ParseOutage reads the last argument of HOLDFAST OUTAGE.
func ParseOutage(b []byte) (o Outage, ok bool) {
	err := json.Unmarshal(b, &o)
	return o, err == nil && o.Witness != "" && o.RunID != ""
}

package protocol

import (
	"encoding/json"
	"time"

	"holdfast/backend/resp"
)

// Outage is a report by a proxy or a sentinel that it gets no answer from the master's data port.
type Outage struct {
	Witness  string        `json:"witness"` // name of the proxy or sentinel that observed the outage
	Via      string        `json:"via"`     // address that the reporting proxy uses for the sentinel that receives this report
	RunID    string        `json:"run_id"`  // run ID of the master
	Epoch    uint64        `json:"epoch"`
	For      time.Duration `json:"for"`      // how long the master's data port has been failing every check
	Connects bool          `json:"connects"` // the port accepts connections, and does not answer on them
	Reached  []string      `json:"reached"`  // addresses of the other nodes whose data ports do answer the reporter

	// DropsLarge means that the port answers small packets only. Connects is set too, which is all that earlier
	// releases read.
	DropsLarge bool `json:"drops_large,omitempty"`
}

// Args returns the HOLDFAST OUTAGE request with which a proxy reports o to a sentinel. Only sentinels
// with the capability CapProgress accept this request.
func (o *Outage) Args(group string) []string {
	b, err := json.Marshal(o)
	if err != nil { // no field of an Outage can fail to marshal
		panic(err)
	}
	return []string{"HOLDFAST", "OUTAGE", group, string(b)}
}

// TakesOutages reports whether a sentinel accepts HOLDFAST OUTAGE, that is, whether it has
// CapProgress. hello is the sentinel's reply to the request from DeclareArgs.
func TakesOutages(hello resp.Value) bool { return readFields("HELLO", hello).has("identity") }

// ParseOutage reads the last argument of HOLDFAST OUTAGE.
func ParseOutage(b []byte) (o Outage, ok bool) {
	err := json.Unmarshal(b, &o)
	return o, err == nil && o.Witness != "" && o.RunID != ""
}

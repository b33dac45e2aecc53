package probe

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

func TestNameThatLeadsToAnotherNode(t *testing.T) {
	for _, c := range []struct {
		name                      string
		host                      string // by which the probe dials
		recordedID, id, announced string
		refused                   bool
	}{
		{"the recorded node", "localhost", "a", "a", "localhost", false},
		{"the recorded node under an alias", "localhost", "a", "a", "b.test", false},
		{"a neighbor", "localhost", "a", "b", "b.test", true},
		{"a reinstalled neighbor", "localhost", "a", "", "b.test", true},
		{"a neighbor's disk on this host", "localhost", "a", "b", "localhost", false},
		{"a node that announces an unknown name", "localhost", "a", "b", "c.test", false},
		{"a node that announces no name", "localhost", "a", "b", "", false},
		{"a neighbor at the first start", "localhost", "", "", "b.test", true},
		{"an alias at the first start", "localhost", "", "", "c.test", false},
		{"dialed without a name", "127.0.0.1", "a", "b", "b.test", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := listenAt(t, "127.0.0.1:0", map[string]string{"*": "+PONG\r\n"})
			port := ":" + strconv.Itoa(node.number())
			hello := protocol.HelloReply{RunID: "r1", ControlPort: node.number(), Capabilities: protocol.CapProgress, NodeID: c.id, Announced: c.announced + port}
			node.answers["HOLDFAST HELLO"] = string(hello.AppendTo(nil))
			roster := Roster{NodeID: c.recordedID, Addrs: strings.Join([]string{c.host + port, "b.test" + port}, " ")}
			_, reports := run(t, Options{Addr: c.host + port, Tuning: Tuning{Roster: roster}})

			r := <-reports // every attempt to connect ends in a report
			if refused := r.Kind == Lost && r.Refused && errors.Is(r.Err, ErrMisdirected); refused != c.refused || !refused && r.Kind != Connected {
				t.Errorf("the first report is %+v", r)
			}
		})
	}
}

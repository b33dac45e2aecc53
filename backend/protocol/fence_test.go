package protocol

import "testing"

func TestGrantOnTheWire(t *testing.T) {
	node := HelloReply{Capabilities: AllCapabilities()}
	for _, g := range []Grant{{}, {3, 7, "a"}, {3, 7, ""}, {3, 7, "[2001:db8::1]:27379"}} {
		sent := Request{Command: Probe, Group: "g", Epoch: 3, ProveDisk: true, Spare: "r1", Grant: g}
		got, err := ParseRequest(sent.Args(node)[1:])
		same(t, "request", got, sent)
		same(t, "error", err, nil)
		same(t, "arguments for 0.3.0", len(g.Args(HelloReply{Capabilities: CapRelease030})), 0)
	}
	for _, text := range []string{"", "1:2", "x:2:a", "1:-2:a"} {
		rest, _ := CutGrant([]string{"id", "GRANT", text})
		same(t, "arguments left with "+text, len(rest), 3)
	}
}

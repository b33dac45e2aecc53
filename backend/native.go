package backend

import (
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/process"
	"holdfast/backend/protocol"
)

// nativeRows are the commands of the native protocol on the data port.
var nativeRows = []row{
	{"holdfast|hello", nativeHello},
	{"holdfast|epoch", nativeEpoch},
	{"holdfast|link", nativeLink},
	{"holdfast|alone", nativeAlone},
	{"holdfast|linkpos", nativeLinkPos},
	{"holdfast|dropdata", nativeDropData},
}

// nativeHello carries out HOLDFAST HELLO: it describes this node. With PROXY the connection becomes
// a native link.
func nativeHello(s *session, x *commands.Ctx) {
	proxy, strong, err := protocol.ParseHelloArgs(x.Args[2:])
	if err != nil {
		x.Err(err.Error())
		return
	}
	x.Out = s.node.helloReply().AppendTo(x.Out)
	if proxy {
		s.native, s.strongReads = true, strong
		s.batch.framesFrom = len(x.Out) // the proxy expects frames only after this reply
	}
}

func (n *Node) helloReply() protocol.HelloReply {
	st := n.roleSnapshot.Load()
	return protocol.HelloReply{RunID: n.runID, ControlPort: n.ports.control.Port(), Role: st.kind.String(), Managed: st.managed,
		Group: st.Group, Process: process.Name(), Capabilities: protocol.AllCapabilities(), NodeID: n.group.nodeID(),
		ScanOrder: n.scanOrder.Load().Name()}
}

func nativeEpoch(s *session, x *commands.Ctx) {
	x.Out = protocol.AppendEpochReply(x.Out, s.node.stream.Position())
}

// insertPosition inserts a frame with the node's position before the replies that were appended since
// start, unless the proxy knows that position already.
func (n *Node) insertPosition(s *session, out []byte, start int) []byte {
	now := n.stream.Position()
	if now == s.reported || len(out) == start {
		return out
	}
	s.reported = now
	var space [64]byte
	f := protocol.AppendNodePosition(space[:0], now)
	out = append(out, f...)
	copy(out[start+len(f):], out[start:len(out)-len(f)])
	copy(out[start:], f)
	return out
}

// acknowledgements returns the frames that tell a proxy which replica has confirmed which offset.
// They precede the replies that were waiting for that.
func (n *Node) acknowledgements() []byte {
	epoch := n.stream.History().DataEpoch()
	var out []byte
	for _, r := range n.feeds.Replicas() {
		if r.RunID == "" || r.State != repl.FeedOnline {
			continue
		}
		out = protocol.AppendReplicaConfirmed(out, r.RunID, protocol.Position{Epoch: epoch, Offset: r.Offset})
	}
	return out
}

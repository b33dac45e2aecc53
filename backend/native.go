package backend

import (
	"slices"
	"strconv"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/netio/admission"
	"holdfast/backend/netio/process"
	"holdfast/backend/protocol"
)

// nativeRows registers the HOLDFAST subcommands that the data port accepts.
var nativeRows = []row{
	{"holdfast|hello", nativeHello},
	{"holdfast|epoch", nativeEpoch},
	{"holdfast|link", nativeLink},
	{"holdfast|alone", nativeAlone},
	{"holdfast|bundle", nativeBundle},
	{"holdfast|alive", nativeAlive},
	{"holdfast|linkpos", nativeLinkPos},
	{"holdfast|received", nativeReceived},
	{"holdfast|settings", nativeSettings},
	{"holdfast|enlist", nativeEnlist},
	{"holdfast|gather", nativeGather},
	{"holdfast|answer", nativeAnswer},
	{"holdfast|config", notForTokens(nativeConfig)},
	{"holdfast|lastid", nativeLastID},
	{"holdfast|rewatch", nativeRewatch},
	{"holdfast|head", nativeEpoch}, // differs from EPOCH in that only a serving master answers (reach.go)
	{"holdfast|reach", nativeReach},
	{"holdfast|lease", nativeLease},
	{"holdfast|user", nativeUser},
	{"holdfast|login", notForTokens(nativeLogin)},
	{"holdfast|cursors", nativeCursors},
	{"holdfast|resume", nativeResume},
	{"holdfast|replay", nativeReplay},
	{"holdfast|dropdata", notForTokens(nativeDropData)},
	{"holdfast|compare", notForTokens(nativeCompare)},
	{"holdfast|site", notForTokens(nativeSite)},
	{"holdfast|watch", nativeWatch},
}

// nativeHello implements HOLDFAST HELLO, which describes this node. The PROXY option marks the
// connection as a proxy's, after which the node may send status messages (frames) between replies.
func nativeHello(s *session, x *commands.Ctx) {
	if s.ownCert && !s.node.admit(s, x, s.last, x.Args) { // the fast path has skipped it
		return
	}
	proxy, strong, err := protocol.ParseHelloArgs(x.Args[2:])
	if err != nil {
		x.Err(err.Error())
		return
	}
	n, hello := s.node, s.node.helloReply()
	if proxy {
		hello.Room = roomForClients(n)
		hello.Loop = slices.Index(n.ports.server.Loops(), s.conn.Loop())
	}
	x.Out = hello.AppendTo(x.Out)
	class := admission.Member
	if proxy {
		class = admission.Proxy
		s.native, s.strongReads = true, strong
		s.proxy.identify(s.user)
		// The proxy relies on the role in this reply, which may change before HOLDFAST LINK arrives.
		s.linkEpoch = s.node.Stream.History().DataEpoch()
		s.batch.framesFrom = len(x.Out) // the proxy expects status messages only after the reply to HELLO
	}
	s.slot.Identify(class)
	s.checks = true
}

func (n *Node) helloReply() protocol.HelloReply {
	st := n.SharedRole.Load()
	_, usable := n.features.Levels()
	return protocol.HelloReply{RunID: n.RunID, ControlPort: n.ports.control.Port(), Role: st.Kind.String(), Managed: st.Managed,
		Group: st.Group, Process: process.Name(), Capabilities: protocol.AllCapabilities(), NodeID: n.identity.NodeID(),
		ScanOrder: n.scanOrder.Load().Name(), UsableLevel: usable, NeedsReplicas: wantsReplicas(n.Config())}
}

func nativeEpoch(s *session, x *commands.Ctx) {
	x.Out = protocol.AppendEpochReply(x.Out, s.node.Stream.Position())
}

// nativeLastID implements HOLDFAST LASTID key, which returns the last entry ID of a stream. The reply
// waits until enough replicas have acknowledged the key's last change. Otherwise a failover could undo
// that entry and give its ID to another entry.
func nativeLastID(s *session, x *commands.Ctx) {
	key, keys := x.Args[2], &s.node.Unit.Keys
	if !s.proxy.maySeeStream(s.user, key) {
		x.Err("NOPERM User " + s.user.Name() + " may not read this stream")
		return
	}
	x.Bulk(s.node.Store.DB(s.db).LastStreamID(key).Append(nil))
	s.batch.waitsFor = max(s.batch.waitsFor, keys.Unconfirmed(keys.Of(s.db, key)))
}

// insertPosition inserts, before the replies in out[start:], a message that tells the proxy this
// node's epoch and replication offset. It does nothing if the proxy already knows that position, unless the link
// watches keys and gets its mark too.
func (n *Node) insertPosition(s *session, out []byte, start int) []byte {
	now := n.Stream.Position()
	if now == s.reported && s.watch.keys.Len() == 0 || len(out) == start {
		return out
	}
	s.reported = now
	var space [160]byte
	f := appendWatchMark(protocol.AppendNodePosition(space[:0], now), s)
	out = append(out, f...)
	copy(out[start+len(f):], out[start:len(out)-len(f)])
	copy(out[start:], f)
	return out
}

// appendAcknowledgements appends messages that tell a proxy which offset each replica has
// acknowledged. They are sent ahead of the replies that waited for these acknowledgements.
func (n *Node) appendAcknowledgements(out []byte) []byte {
	epoch := n.Stream.History().DataEpoch()
	for runID, offset := range n.Feeds.Acknowledged() {
		out = protocol.AppendReplicaConfirmed(out, runID, protocol.Position{Epoch: epoch, Offset: offset})
	}
	return out
}

// Proxies enforce client limits themselves. When such a limit is changed by a CONFIG SET through a
// proxy, the master stores it with the group's replicated settings, where it survives failovers, and
// sends it to every proxy.

// nativeSettings implements HOLDFAST SETTINGS, which returns the client limits that proxies enforce
// and subscribes the connection to changes of these limits.
func nativeSettings(s *session, x *commands.Ctx) {
	switch n := s.node; {
	case n.Loading.Load():
		x.Err(loadingText)
	case n.Role.Managed && n.Role.Kind != role.Master:
		x.Err("NOTMASTER only the master has the current settings of the endpoint")
	default:
		s.followsSettings = true
		x.Out = append(x.Out, settingsReport(n)...)
	}
}

// settingsReport returns the reply to HOLDFAST SETTINGS. Proxies have no maxmemory-clients setting of
// their own, so the reply carries the master's limit in bytes, even if that was not set through a
// proxy.
func settingsReport(n *Node) []byte {
	settings := n.setup.EndpointSettings()
	delete(settings, "maxmemory-clients")
	if limit := n.clients.memoryLimit.Load(); limit > 0 {
		settings["maxmemory-clients"] = strconv.FormatInt(limit, 10)
	}
	if !n.users.Default().Enabled() {
		settings[protocol.DefaultUserField] = "off"
	}
	if state := n.standby.Recorder.Latest().State; n.Role.Managed && state != protocol.SitePrimary { // the node may not serve yet
		settings[protocol.SiteField] = string(state)
	}
	n.pause.report().AddTo(settings)
	for m := range n.clients.monitors.All {
		if m.native {
			settings[protocol.MonitoredField] = "yes"
		}
	}
	return settings.AppendTo(nil)
}

// reportSettings sends the settings that proxies enforce to every proxy that has subscribed with
// HOLDFAST SETTINGS. The engine lock is held.
func reportSettings(n *Node) {
	message := settingsReport(n)
	for c := range n.clients.all.Values {
		if c.followsSettings {
			c.send(message, 0, 0)
		}
	}
}

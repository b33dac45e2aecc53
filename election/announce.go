package election

import (
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

const announcePause = 500 * time.Millisecond // minimum interval between attempts to send an address list to a node

// announceAddrs sends each node the addresses of the group's sentinels and nodes. A node uses the
// sentinels' addresses to ask to rejoin if they have dropped it from the group or its address has
// changed. It uses the nodes' addresses to resolve the next master's host name before a failover.
// Nothing is sent before the sentinels begin to appoint the group's first master (epoch 0), because a
// different set of sentinels may still manage the nodes.
//
// Once the group has a master, the nodes also get parallel-syncs. It is raised to write-acks, because
// writes may be waiting for that many replicas.
func (m *monitored) announceAddrs(state *group.State, g *group.Group, now time.Time) {
	if g.Epoch == 0 {
		return
	}
	sentinels := protocol.Request{Command: protocol.Sentinels, Group: g.ID, Name: g.Name, Addrs: state.SentinelAddrs(), Founding: g.Founding}
	nodes := protocol.Request{Command: protocol.Nodes, Group: g.ID, Addrs: slices.Sorted(maps.Keys(g.Nodes)), Founding: g.Founding}
	resyncs := protocol.Request{Command: protocol.Resyncs, Group: g.ID, Limit: max(g.Settings.ParallelSyncs, g.Settings.WriteAcks), Founding: g.Founding}
	for _, w := range m.nodes {
		w.sentinelList.send(w, protocol.CapSentinels, sentinels, now)
		w.nodeList.send(w, protocol.CapNodes, withRedirects(nodes, g, w), now)
		w.tokenList.send(w, g, now)
		if g.Serving() {
			w.resyncLimit.send(w, protocol.CapResyncs, resyncs, now)
		}
	}
}

// announcement tracks the delivery of one address list or limit to one node,
// so that an accepted list is sent again only if it changes or the node restarts.
type announcement struct {
	accepted string // text of the last request that the node accepted, followed by the node's run ID at that time
	sentAt   time.Time
}

// send sends the address list in r to a node, if the node supports the command and its current process
// has not yet accepted an identical request. Attempts are at least announcePause apart.
func (a *announcement) send(to *node, capability string, r protocol.Request, now time.Time) {
	if !to.connected || to.hello == nil || now.Sub(a.sentAt) < announcePause {
		return
	}
	version := strings.Join(r.Args(protocol.HelloReply{}), " ") + to.hello.RunID
	if version != a.accepted && to.hello.Can(capability) {
		a.sentAt = now
		to.probe.Send(r, announcementToken{a, version})
	}
}

// announcementToken is kept with a request that sends an address list to a node. If the node replies
// with success, the token records the list as accepted, so that it is not sent again.
type announcementToken struct {
	of      *announcement
	version string
}

func (t announcementToken) answered(err error) {
	if err == nil {
		t.of.accepted = t.version
	}
}

// tokensEvery is how often a node gets an unchanged list of tokens. That corrects whatever a deposed leader has sent.
const tokensEvery = time.Second

// tokenAnnouncement tracks the delivery of the proxies' tokens to one node.
type tokenAnnouncement struct {
	announcement
	version uint64
	runID   string
}

// send tells a node the valid tokens: at once after a change or the node's restart, and then regularly.
func (a *tokenAnnouncement) send(to *node, g *group.Group, now time.Time) {
	if g.TokensVersion == 0 || !to.connected || to.hello == nil ||
		a.version == g.TokensVersion && a.runID == to.hello.RunID && now.Sub(a.sentAt) < tokensEvery {
		return
	}
	*a = tokenAnnouncement{version: g.TokensVersion, runID: to.hello.RunID}
	list := protocol.Request{Command: protocol.Tokens, Group: g.ID, Founding: g.Founding, Tokens: g.TokenIDs(), TokensVersion: g.TokensVersion}
	a.announcement.send(to, protocol.CapRelease030, list, now)
}

package backend

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// In a group, CLIENT PAUSE outlasts its master. Package groupsetup replicates it, and the nodes act as follows:
//
//  1. A master that stops leading executes none of the paused requests. It refuses those of proxies, which send them
//     to the next master, and closes its other paused clients.
//  2. The next master is paused from its promotion on, before it serves.
//  3. A paused master answers what replicas and proxies need in order to connect. Otherwise no switchover could
//     complete, and the requests at the proxies would time out.
//  4. During a pause of ALL requests, the other nodes refuse those of proxies. The master also tells the proxies,
//     which then hold the requests that they would answer themselves.

const (
	handedOverText = protocol.Paused + " the request waits for the end of CLIENT PAUSE at the next master"
	divertedText   = "MASTERDOWN CLIENT PAUSE is in effect, and only the master holds requests until it ends"
)

// followRole applies rule 1. It is called after each change of the node's role.
func (p *pause) followRole() {
	led := p.leads
	p.leads = p.Role.Managed && p.Role.Kind == role.Master && !p.Role.Draining
	if !led || p.leads || p.asked.Until == 0 {
		return
	}
	if !p.Role.Managed { // the node has left its group, and keeps the pause for itself
		p.changed()
		return
	}
	for s := range p.stalled.All {
		if s.linkID != "" {
			s.refusedWith = handedOverText
		} else {
			s.forget()
			s.conn.Loop().Post(s.conn.Close)
		}
	}
	p.asked = groupsetup.Pause{}
	p.update()
}

// inherit applies rule 2 to a node that has just been promoted, and whose data was from dataEpoch.
func (p *pause) inherit(dataEpoch uint64) { p.ask(p.asked.Join(p.setup.PauseIn(dataEpoch))) }

// spares reports whether rule 3 lets a request pass. pipeline is the client's input from that request on.
func (p *pause) spares(s *session, c *command.Command, pipeline []byte) bool {
	switch {
	case !p.leads:
		return false
	case c.Name == "ping" && !s.native: // a replica's handshake begins with PING, and is sent in one write
		return bytes.Contains(pipeline[:min(len(pipeline), handshakeStart)], []byte("\r\nREPLCONF\r\n"))
	}
	return maintainsConnection(s, c)
}

// handshakeStart is the number of bytes within which a replica's handshake has its first REPLCONF.
const handshakeStart = 4096

// maintainsConnection reports whether replicas or proxies send a command to set up a connection, or to restore its
// state at a new master.
func maintainsConnection(s *session, c *command.Command) bool {
	switch c.Full {
	case "auth", "replconf", "psync":
		return true
	case "hello", "role", "select", "multi", "monitor", "acl|getuser", "client|id", "client|tracking", "client|caching", "client|no-touch",
		"subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe":
		return s.native
	case "ping": // ends a restoration
		return s.linkID != "" && (!s.linkShared || s.subs != nil)
	case "info": // a proxy polls its nodes
		return s.native && s.linkID == ""
	}
	return c.Cats&command.CatHoldfast != 0
}

// diverts reports whether rule 4 refuses a request.
func (p *pause) diverts(s *session, c *command.Command) bool {
	return p.setup.PausesAll() && !p.leads && s.linkID != "" && !maintainsConnection(s, c)
}

// report returns the pause as the master of a group tells it to the proxies.
func (p *pause) report() protocol.Pause {
	if !p.leads || p.asked.Until == 0 {
		return protocol.Pause{}
	}
	return protocol.Pause{LeftMS: uint64(max(p.asked.Until-p.SteadyMilli(), 1)), All: p.asked.All}
}

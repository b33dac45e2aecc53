package backend

import (
	"context"
	"crypto/subtle"
	"net"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/groupca"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
)

// A proxy that joined with a token is known by its certificate, which only the data port accepts. Whichever user is
// logged in, such a connection:
//
//  1. is open only while the sentinels' last list has the token;
//  2. has limited proxyRights, and can neither replicate nor use the other HOLDFAST subcommands;
//  3. may log in as tokenUser. The password is the hash of the certificate's key, which the proxy's clients do not know.

var tokenUser = acl.ProxyUser(protocol.TokenUser)

// rightsOf returns the rights with which a connection begins.
func rightsOf(b groupca.Bearer) proxyRights {
	if b.Token == "" {
		return proxyRights{}
	}
	return proxyRights{user: tokenUser, owner: protocol.LinkOwner(protocol.TokenUser, b.Key), token: b.Token, limited: true}
}

// isTokenLogin applies rule 3.
func isTokenLogin(s *session, name, password []byte) bool {
	return s.proxy.token != "" && string(name) == protocol.TokenUser && subtle.ConstantTimeCompare(password, []byte(s.conn.Bearer().Key)) == 1
}

// notForTokens applies rule 2 to a handler. The requests of a user without restrictions skip all other checks.
func notForTokens(run func(*session, *commands.Ctx)) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		if s.proxy.token != "" {
			x.Err("NOPERM A proxy that joined with a token cannot run the '" + s.last.cmd.Full + "' command")
			return
		}
		run(s, x)
	}
}

func isRevoked(n *Node, token string) bool { return token != "" && !n.tokens.Has(token) }

// learnTokens applies rule 1. The sentinel's connection must wait neither for the engine nor for the disk.
func learnTokens(n *Node, list datadir.TokenList) {
	changed := n.tokens.Learn(list, time.Now())
	n.Tasks.Go(func() {
		if err := n.tokens.Save(&n.Files, n.Config().Dir); err != nil && changed { // each repetition of the list tries again
			n.Log.Warn("Cannot store the proxies' tokens: after a restart, the node uses the former ones until it hears from the sentinels", "err", err)
		}
	})
	if !changed {
		return
	}
	n.Tasks.Go(func() {
		n.Mu.LockDuringScript()
		defer n.Mu.Unlock()
		if closed := n.clients.kill(nil, func(c *session) bool { return isRevoked(n, c.proxy.token) }); closed > 0 {
			n.Log.Info("Closed the connections of proxies whose token is revoked", "connections", closed)
		}
	})
}

// nativeWatch implements HOLDFAST WATCH on the data port, for proxies that the control port refuses.
func nativeWatch(s *session, x *commands.Ctx) {
	if s.user != tokenUser || s.native {
		x.Err("ERR HOLDFAST WATCH belongs on the control port, except for a proxy that joined with a token")
		return
	}
	s.closing, s.proxy.detached = true, func(conn net.Conn) { (&controlSession{node: s.node, user: tokenUser}).watch(conn, s.proxy.token) }
}

// detachProxy gives the connection a goroutine, because a long request keeps the event loops busy.
func detachProxy(s *session) {
	n := s.node
	conn, _, err := s.conn.Detach()
	if err != nil {
		s.conn.Close()
		return
	}
	end := func() { conn.Close() }
	n.Tasks.Go(func() {
		slot := n.ports.slots.AdmitUnidentified(end)
		slot.Identify(admission.Proxy)
		defer slot.Release()
		defer context.AfterFunc(n.Tasks.Context(), end)()
		s.proxy.detached(conn)
	})
}

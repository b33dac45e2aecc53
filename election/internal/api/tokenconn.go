package api

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/groupca"
	"holdfast/backend/netio"
	"holdfast/election/internal/group"
)

// A proxy that joined with a token is logged in by its certificate. ACL users do not apply to it, since they are local
// to each sentinel, and it cannot become one: it may have seen the passwords of its clients.

// tokenCommands are all that such a proxy may run. The value says whether the first argument names a group.
var tokenCommands = map[string]bool{
	"ping": false, "info": false, "holdfast|hello": false,
	"holdfast|watch": true, "holdfast|proxies": true, "holdfast|outage": true, "holdfast|failovers": true,
}

// identify waits for the TLS handshake, and notes what it says about the peer. It reports whether to serve the peer.
func (c *conn) identify() bool {
	state := netio.TLSStateOf(c.nc)
	if state.NegotiatedProtocol == groupca.JoinProtocol {
		c.applicant = newApplicant(c, state.PeerCertificates)
	}
	bearer := netio.BearerOf(state)
	if bearer.Token == "" {
		return true
	}
	c.server.mu.Lock() // before the check, so that CloseRevoked sees the token if the check misses its revocation
	c.bearer, c.authed = bearer, true
	c.server.mu.Unlock()
	return groupOfToken(c.server.Machine.State(), bearer.Token) != nil
}

// groupOfToken returns nil if no group has the token.
func groupOfToken(state *group.State, id string) *group.Group {
	for _, g := range state.Groups {
		if g.HasToken(id) {
			return g
		}
	}
	return nil
}

// permitsBearer is permits for a proxy that joined with a token.
func (c *conn) permitsBearer(cmd *command.Command, args [][]byte) bool {
	switch namesGroup, allowed := tokenCommands[cmd.Full]; {
	case !allowed:
		c.fail("NOPERM a proxy that joined with a token may not run " + strings.ToUpper(strings.ReplaceAll(cmd.Full, "|", " ")))
	case namesGroup && !c.server.Machine.State().Groups[string(args[2])].HasToken(c.bearer.Token):
		c.fail("NOPERM the token is not of that group")
	default:
		return true
	}
	return false
}

// CloseRevoked closes the connections of the proxies whose token no longer exists. It does not wait for them.
func (s *Server) CloseRevoked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.Machine.State()
	for c := range s.conns {
		if c.bearer.Token != "" && groupOfToken(state, c.bearer.Token) == nil {
			c.tcp.Close() // closing the TLS session would write
		}
	}
}

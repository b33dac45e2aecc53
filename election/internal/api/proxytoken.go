package api

import "holdfast/backend/protocol"

// proxyToken returns the token with which the peer has joined, or "".
func (c *conn) proxyToken() (name string, reusable bool) {
	name = protocol.TokenName(c.bearer.Token)
	for _, g := range c.server.Machine.State().Groups {
		reusable = reusable || g.HasToken(c.bearer.Token) && g.Tokens[name].Reusable
	}
	return name, reusable
}

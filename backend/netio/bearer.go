package netio

import (
	"crypto/tls"
	"net"

	"holdfast/backend/groupca"
)

// Bearer identifies the client if it is a proxy that joined with a token. The token may be revoked.
func (c *Conn) Bearer() groupca.Bearer {
	if c.tls == nil {
		return groupca.Bearer{}
	}
	return BearerOf(c.tls.ConnectionState())
}

// BearerOf is like Conn.Bearer for the result of TLSStateOf.
func BearerOf(s tls.ConnectionState) groupca.Bearer {
	if len(s.PeerCertificates) == 0 || s.NegotiatedProtocol == groupca.JoinProtocol {
		return groupca.Bearer{}
	}
	return groupca.BearerOf(s.PeerCertificates[0])
}

// TLSStateOf waits for the handshake of a connection from AcceptTLS. It returns the zero value if that fails, and
// for any other connection.
func TLSStateOf(conn net.Conn) tls.ConnectionState {
	if c, ok := conn.(*incoming); ok {
		if c.once.Do(c.handshake); c.err == nil && c.secured.Load() != nil {
			return c.secured.Load().ConnectionState()
		}
	}
	return tls.ConnectionState{}
}

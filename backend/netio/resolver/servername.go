package resolver

import (
	"crypto/tls"
	"net"
)

// TLSClient returns the client side of a TLS connection over conn, which was dialed at addr (host:port).
// Unless cfg names a server, the handshake names the host (SNI), by which a TLS router chooses the server.
// An IP address is not sent.
func TLSClient(conn net.Conn, addr string, cfg *tls.Config) *tls.Conn {
	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(addr)
	}
	return tls.Client(conn, cfg)
}

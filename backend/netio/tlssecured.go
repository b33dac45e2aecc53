package netio

import "net"

// Secured reports whether conn comes from AcceptTLS, and its peer has chosen TLS. The first Read decides that.
func Secured(conn net.Conn) bool {
	c, ok := conn.(*incoming)
	return ok && c.secured.Load() != nil
}

package netio

import (
	"fmt"
	"net"
	"time"
)

// restDeadline limits how long it may take to send the replies that were written before the
// connection was detached.
const restDeadline = 5 * time.Second

// Detach removes the connection from its event loop and returns it as a net.Conn, together with the
// input that the session has not consumed. Buffered output is sent before Detach returns. Detach is
// meant for peers that a goroutine serves better, such as replicas. If it is called inside
// Session.Data, unread excludes the input of that Data call. Session.Closed is called as usual.
func (c *Conn) Detach() (conn net.Conn, unread []byte, err error) {
	if n := c.Untaken() + c.splicedBytes(); n > 0 {
		return nil, nil, fmt.Errorf("cannot take over the client connection for this command: %d bytes of earlier replies have not been sent", n)
	}
	if conn, err = c.netConn(); err != nil {
		return nil, nil, err
	}
	pending := append([]byte(nil), c.out...)
	unread = append([]byte(nil), c.in...)
	if c.tls != nil {
		conn = c.tls.detach(conn)
		c.tls = nil // closing the loop's descriptor must not end the TLS session
	}
	c.Close()
	if len(pending) > 0 {
		c.loop.aboutToWrite()
		_ = conn.SetWriteDeadline(time.Now().Add(restDeadline))
		if _, err := conn.Write(pending); err != nil {
			conn.Close()
			return nil, nil, err
		}
		_ = conn.SetWriteDeadline(time.Time{})
	}
	return conn, unread, nil
}

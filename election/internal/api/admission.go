package api

import (
	"bytes"
	"time"

	"holdfast/backend/netio/admission"
	"holdfast/backend/resp"
)

// componentClass returns the kind of peer that sends this request: Proxy or Member for a request that
// Holdfast's own processes use, and Client for any other. name is the command name in upper case.
func componentClass(name string, args [][]byte) admission.Class {
	sub := first(args[1:])
	switch {
	case name == "HOLDFAST" && bytes.EqualFold(sub, []byte("WATCH")):
		return admission.Proxy
	case name == "HOLDFAST", name == "SENTINEL" && bytes.EqualFold(sub, []byte("RAFT")):
		return admission.Member
	}
	return admission.Client
}

// screen reports whether a request may run. A connection that was accepted beyond maxclients may send
// only AUTH and the commands of Holdfast's own processes. Any other request closes it with an error,
// unless a client slot has become free.
func (c *conn) screen(name string, args [][]byte) bool {
	if c.slot.Class() != admission.Unidentified || name == "AUTH" || componentClass(name, args) != admission.Client ||
		c.slot.BecomeClient(c.server.Settings.Config().MaxClients) {
		return true
	}
	c.slot.Release()
	c.server.counters.rejected.Add(1)
	c.out, c.closing = resp.AppendError(c.out, admission.Full), true
	return false
}

// reject closes a connection for which the sentinel has no room. It does not block.
func (c *conn) reject() {
	s := c.server
	s.wg.Go(func() {
		s.mu.Lock() // wait for admit, which holds s.mu until it has set c.slot
		class := c.slot.Class()
		s.mu.Unlock()
		if class == admission.Unidentified {
			s.counters.rejected.Add(1)
			_ = c.nc.SetReadDeadline(time.Now().Add(acceptPause)) // Write first completes the TLS handshake, which reads
			c.send(resp.AppendError(nil, admission.Full))
		} else {
			s.Log.Warn("Out of file descriptors: closing a connection to keep the group connected (nodes and sentinels need descriptors to reach each other). Increase 'ulimit -n'", "addr", c.nc.RemoteAddr())
		}
		c.nc.Close()
	})
}

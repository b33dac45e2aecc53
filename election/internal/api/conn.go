package api

import (
	"net"
	"strings"
	"sync"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/groupca"
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// conn is one client connection. One goroutine reads its requests and writes the replies. Once the
// client subscribes, a second goroutine writes the Pub/Sub events, so that a client that does not read
// never delays other subscribers.
type conn struct {
	server *Server
	nc     net.Conn
	tcp    *net.TCPConn // the socket under nc; nil for a Unix socket
	slot   *admission.Slot
	id     int64
	since  time.Time

	applicant *applicant     // set if the connection is only for joining with a token
	bearer    groupca.Bearer // set if the peer is a proxy that joined with a token; server.mu guards the change

	in       resp.Requests
	buf      []byte
	out      []byte // replies not yet written
	proto    int
	user     *acl.User // the ACL user; server.mu guards changes to user, authed and name
	authed   bool
	name     string
	tracking bool // CLIENT TRACKING is on
	closing  bool // close after writing the pending replies

	knowsProgress  bool // the peer declared the capability protocol.CapProgress, so it is also sent group and raft IDs
	knowsRedirects bool // the peer declared the capability protocol.CapRedirects
	knowsCursors   bool // the peer declared the capability protocol.CapCursors
	knowsVersions  bool // the peer declared the capability protocol.CapVersions
	native         bool // the peer has used a HOLDFAST command
	idle           idleState

	write    sync.Mutex // serializes writes to nc
	channels map[string]bool
	patterns map[string]bool
	events   chan [2]string // events (name, text) waiting to be written; nil before the first subscription
	quit     chan struct{}  // stops the event goroutine
	feeding  sync.WaitGroup

	// delivery is held while a Pub/Sub message is matched and written, and while subscriptions are
	// changed and confirmed. It ensures that no message precedes the reply to SUBSCRIBE or follows the
	// reply to UNSUBSCRIBE.
	delivery sync.Mutex
	subs     sync.Mutex // guards channels and patterns
}

func (c *conn) serve() {
	defer c.end()
	if c.server.damaged == "" && !c.identify() {
		return
	}
	chunk := make([]byte, 4096)
	for !c.closing {
		c.in.Unauthenticated = !c.loggedIn() && !isIntroduction(c.buf)
		args, n, err := c.in.Next(c.buf)
		switch {
		case err != nil:
			c.out = resp.AppendError(c.out, "ERR "+err.Error())
			c.flush()
			return
		case n > 0 && len(args) > 0 && c.server.damaged != "":
			if name := strings.ToUpper(string(args[0])); name == "AUTH" || name == "INFO" {
				c.send(resp.AppendError(nil, protocol.DamagedLogReply+c.server.damaged))
			}
			return
		case n > 0:
			if len(args) > 0 {
				c.dispatch(args)
			}
			c.buf = c.buf[n:]
			continue
		}
		if !c.flush() || len(c.buf) > maxRequest {
			return
		}
		got, err := c.read(chunk)
		if err != nil {
			return
		}
		c.server.counters.reads.Add(1)
		c.server.counters.in.Add(int64(got))
		c.buf = append(append([]byte(nil), c.buf...), chunk[:got]...)
	}
	c.flush()
}

// flush writes the replies.
func (c *conn) flush() bool {
	if len(c.out) == 0 {
		return true
	}
	ok := c.send(c.out)
	c.out = c.out[:0]
	return ok
}

func (c *conn) send(b []byte) bool {
	c.write.Lock()
	defer c.write.Unlock()
	c.nc.SetWriteDeadline(time.Now().Add(writeTimeout))
	n, err := c.nc.Write(b)
	c.server.counters.writes.Add(1)
	c.server.counters.out.Add(int64(n))
	return err == nil
}

func (c *conn) end() {
	if c.applicant != nil {
		c.applicant.expiry.Stop()
	}
	c.server.Events.Unsubscribe(c)
	c.nc.Close()
	if c.quit != nil {
		close(c.quit)
		c.feeding.Wait()
	}
	c.server.forget(c)
}

func (c *conn) fail(text string) {
	c.server.counters.errors.Add(1)
	c.out = resp.AppendError(c.out, text)
}

// lines replies with an array of simple strings, as HELP does.
func (c *conn) lines(all []string) {
	c.out = resp.AppendArray(c.out, len(all))
	for _, l := range all {
		c.out = resp.AppendSimple(c.out, l)
	}
}

func (c *conn) bulks(all []string) {
	c.out = resp.AppendArray(c.out, len(all))
	for _, s := range all {
		c.out = resp.AppendBulkString(c.out, s)
	}
}

func (c *conn) ok() { c.out = resp.AppendSimple(c.out, "OK") }

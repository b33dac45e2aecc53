package repl

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

const keepalivePeriod = time.Second

var (
	errReplicaClosed = errors.New("the replica closed the connection")
	errKilled        = errors.New("CLIENT KILL")
	errNoReplica     = errors.New("it sends commands as a client does")
)

// feed serves one replica. Its own goroutine (run) writes to the connection, except while a
// transfer has taken the feed. A second goroutine (listen) reads acknowledgements. To end a feed,
// call end: it closes the connection, and then both goroutines return.
type feed struct {
	m      *Feeds
	conn   net.Conn
	hello  Hello
	member bool // this node belongs to a group, and the replica can be a member of it
	holder *Holder
	ctx    context.Context
	end    context.CancelCauseFunc

	reader atomic.Pointer[Reader] // set by resume, or by a transfer that has taken the feed
	sent   chan error             // the transfer returns the feed, with the error that ended its part
	acked  chan struct{}          // closed by listen at the first acknowledgement
	state  atomic.Pointer[FeedState]
	heard  atomic.Int64 // unix nanoseconds of the last bytes from the replica

	mu    sync.Mutex // held while a keepalive is written
	taken bool       // a transfer writes to the connection
	ended bool       // no transfer may take the connection any more
}

func newFeed(m *Feeds, conn net.Conn, hello Hello) *feed {
	f := &feed{m: m, conn: conn, hello: hello, sent: make(chan error, 1), acked: make(chan struct{})}
	f.ctx, f.end = context.WithCancelCause(m.ctx)
	f.member = hello.Native && m.cfg.Names().NodeID != ""
	f.setState(FeedWait)
	f.heard.Store(time.Now().UnixNano())
	return f
}

// behind returns how many bytes of the stream the replica has yet to read.
func (f *feed) behind(written uint64) uint64 {
	if r := f.reader.Load(); r != nil && f.ctx.Err() == nil {
		return written - min(r.Pos(), written)
	}
	return 0
}

func (f *feed) setState(s FeedState) { f.state.Store(&s) }

func (f *feed) info(end uint64) ReplicaInfo {
	ip, port := f.hello.announced(f.conn.RemoteAddr())
	incarnation := f.hello.Incarnation
	if !f.holder.Counts() {
		incarnation = ""
	}
	return ReplicaInfo{
		IP: ip, Port: port, State: *f.state.Load(), Offset: f.holder.Acked(),
		Lag:    time.Since(time.Unix(0, f.heard.Load())),
		Native: f.hello.Native, RunID: f.hello.RunID, Incarnation: incarnation,
		Client: f.hello.Client, Behind: f.behind(end), End: func() { f.end(errKilled) },
	}
}

// timedOut logs that repl-timeout is over, in Redis's words, because monitoring looks for them.
func (f *feed) timedOut() {
	phase := "full"
	if *f.state.Load() == FeedOnline {
		phase = "streaming"
	}
	f.m.cfg.Log.Warn("Disconnecting timedout replica (" + phase + " sync): " + f.name())
}

// name returns the address of the replica for the log.
func (f *feed) name() string {
	ip, port := f.hello.announced(f.conn.RemoteAddr())
	return net.JoinHostPort(ip, strconv.Itoa(port))
}

// run serves the replica until its connection ends.
func (f *feed) run(unread []byte, q Request) {
	f.m.cfg.Log.Info("Replica " + f.name() + " asks for synchronization")
	stop := context.AfterFunc(f.ctx, func() { f.conn.Close() })
	listening := make(chan struct{})
	go func() {
		defer close(listening)
		f.end(f.listen(unread))
	}()
	err := f.serve(q)
	f.end(err)
	stop()
	f.conn.Close()
	<-listening
	if r := f.reader.Load(); r != nil {
		r.Close()
	}
	f.m.remove(f)
	f.m.cfg.Log.Warn("Connection with replica "+f.name()+" lost.", "error", context.Cause(f.ctx))
}

func (f *feed) serve(q Request) error {
	if err := f.admit(q); err != nil {
		return err
	}
	ok, why := f.resume(q)
	if ok {
		f.m.partialOK.Add(1)
		return f.stream()
	}
	if f.ctx.Err() != nil {
		return context.Cause(f.ctx)
	}
	if q.ID != "" && q.ID != "?" {
		f.m.partialErr.Add(1)
	}
	f.m.full.Add(1)
	f.m.cfg.Log.Info("Partial resynchronization not possible: "+why, "replica", f.name())
	if err := f.resync(); err != nil {
		return err
	}
	return f.stream()
}

// resync sends a snapshot, and then the part of the stream that was kept on disk meanwhile.
func (f *feed) resync() error {
	spilled := f.startSpill()
	defer spilled.close()
	if err := f.fullResync(); err != nil {
		return err
	}
	if f.hello.RDBOnly {
		f.setState(FeedSent)
		f.m.cfg.Log.Info("RDB transfer completed, rdb only replica (" + f.name() + ") should be disconnected asap")
		<-f.ctx.Done() // ends when the replica closes the connection, or is silent for longer than repl-timeout
		return context.Cause(f.ctx)
	}
	if f.hello.EOF {
		// The replica looks for the end mark at the end of what it has read. So nothing may follow
		// the mark before the replica has acknowledged it.
		select {
		case <-f.acked:
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		}
	}
	f.m.cfg.Log.Info("Synchronization with replica " + f.name() + " succeeded")
	f.setState(FeedOnline)
	return spilled.drain(f.write)
}

// resume lets the replica continue from its position. If that is not possible, it returns why.
func (f *feed) resume(q Request) (ok bool, why string) {
	s := f.m.cfg.Stream
	for f.ctx.Err() == nil {
		h := s.History()
		first, end := s.log.Window()
		if ok, why := h.Match(q, first, end); !ok {
			return false, why
		}
		r := s.log.newReader(q.Pos, f.member, f.end)
		if r != nil && s.History() == h {
			f.reader.Store(r)
			f.m.cfg.Log.Info(fmt.Sprintf("Partial resynchronization request from %s accepted. Sending %d bytes of backlog starting from offset %d.",
				f.name(), end-q.Pos, q.Pos+1))
			return f.continueReply(h.ID) == nil, "it disconnected"
		}
		// Between the two looks the history changed, or the window moved on. Look again.
		if r != nil {
			r.Close()
		}
	}
	return false, "it disconnected"
}

func (f *feed) continueReply(id string) error {
	reply := "+CONTINUE"
	if f.hello.PSYNC {
		reply += " " + id
	}
	return f.write([]byte(reply + "\r\n"))
}

// stream sends the stream from the reader's position on until the connection ends.
func (f *feed) stream() error {
	f.setState(FeedOnline)
	var renewed time.Time
	r := f.reader.Load()
	for {
		p := r.Next()
		if len(p) == 0 {
			if err := r.Wait(f.ctx); err != nil {
				return err
			}
			continue
		}
		if now := time.Now(); now.Sub(renewed) > keepalivePeriod {
			renewed = now
			_ = f.conn.SetWriteDeadline(now.Add(f.m.cfg.Timeout() + keepalivePeriod))
		}
		n, err := f.conn.Write(p)
		r.Advance(n)
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				f.timedOut()
			}
			return err
		}
	}
}

// write sends p. It fails when that takes longer than repl-timeout.
func (f *feed) write(p []byte) error {
	_ = f.conn.SetWriteDeadline(time.Now().Add(f.m.cfg.Timeout()))
	_, err := f.conn.Write(p)
	return err
}

// listen reads acknowledgements until the connection ends, and returns the reason. A replica that
// is loading sends newlines to keep the connection alive.
func (f *feed) listen(unread []byte) error {
	var req resp.Requests
	buf := append(make([]byte, 0, 1<<10), unread...)
	for {
		args, n, err := req.Next(buf)
		if err != nil {
			return err
		}
		if n > 0 {
			if err := f.handle(args); err != nil {
				return err
			}
			buf = buf[:copy(buf, buf[n:])]
			continue
		}
		if len(buf) == cap(buf) {
			if len(buf) > resp.MaxInline {
				return errors.New("the replica sent an oversized request")
			}
			buf = append(buf, make([]byte, len(buf))...)[:len(buf)]
		}
		if !f.hello.Old { // a replica that sent SYNC never acknowledges
			_ = f.conn.SetReadDeadline(time.Now().Add(f.m.cfg.Timeout()))
		}
		queued := *f.state.Load() == FeedWait
		n, err = f.conn.Read(buf[len(buf):cap(buf)])
		switch {
		case n > 0:
		case f.member && queued && *f.state.Load() != FeedOnline && errors.Is(err, os.ErrDeadlineExceeded):
			continue // a replica is silent until its snapshot begins, which may wait for another one
		case errors.Is(err, os.ErrDeadlineExceeded):
			f.timedOut()
			return errors.New("timeout: the replica does not acknowledge")
		case err != nil:
			return fmt.Errorf("%w: %w", errReplicaClosed, err)
		}
		buf = buf[:len(buf)+n]
		f.heard.Store(time.Now().UnixNano())
	}
}

// handle carries out one request of the replica. Only ACK and READS matter here; other REPLCONF
// requests have no effect. A connection that sends any other command is not a replica: it would take the
// stream for the replies. It is closed.
func (f *feed) handle(args [][]byte) error {
	switch {
	case len(args) == 0:
		return nil
	case !is(args[0], "replconf"):
		name := "unknown"
		if cmd := command.Find(args); cmd != nil {
			name = cmd.Full
		}
		f.m.cfg.Log.Warn("Replica generated a reply to command '" + name + "', disconnecting it: " + f.name())
		return errNoReplica
	case len(args) > 2 && is(args[1], "reads"):
		if f.m.cfg.Reads != nil {
			f.m.cfg.Reads(args[2:])
		}
		return nil
	case len(args) < 3, !is(args[1], "ack"):
		return nil
	}
	pos, err := strconv.ParseUint(string(args[2]), 10, 64)
	if err != nil {
		return fmt.Errorf("REPLCONF ACK %q", args[2])
	}
	if end := f.m.cfg.Stream.Published(); pos > end {
		return fmt.Errorf("REPLCONF ACK %d is past the end of the stream, %d", pos, end)
	}
	followed := false
	for i := 3; i+1 < len(args); i += 2 {
		switch {
		case is(args[i], "fack"):
			if durable, err := strconv.ParseUint(string(args[i+1]), 10, 64); err == nil {
				f.holder.Synced(min(durable, pos))
			}
		case is(args[i], "followed"):
			followed = true
		}
	}
	f.holder.Followed(followed)
	f.holder.Ack(pos)
	select {
	case <-f.acked:
	default:
		close(f.acked)
	}
	return nil
}

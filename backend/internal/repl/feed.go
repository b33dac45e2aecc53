package repl

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/internal/sock"
	"holdfast/backend/protocol"
)

const keepalivePeriod = time.Second

var (
	errReplicaClosed = errors.New("the replica closed the connection")
	errKilled        = errors.New("CLIENT KILL")
	errNoReplica     = errors.New("the replica sent a client command on its replication connection")
)

// feed is the master's side of the connection to one replica. The goroutine in feed.run writes to the
// connection, except during a snapshot transfer. The goroutine in feed.listen reads acknowledgements.
// While they are idle, an event loop may write and read in their place (Feeds.Flush, listener).
// Calling f.end closes the connection and ends both goroutines.
type feed struct {
	m      *Feeds
	conn   net.Conn
	direct sock.Direct // the same connection, for non-blocking I/O from an event loop; nil on a Unix socket
	hello  Hello
	member bool // the replica may be managed by this node's sentinels: it is a Holdfast node, and this node belongs to a group
	holder *Holder
	ctx    context.Context
	end    context.CancelCauseFunc

	reader atomic.Pointer[Reader] // the replica's position in the backlog; set when a partial or full resync starts
	sent   chan error             // receives the result when the snapshot transfer is done with the connection
	acked  chan struct{}          // closed when the replica's first REPLCONF ACK arrives
	state  atomic.Pointer[FeedState]
	heard  atomic.Int64 // when the replica last sent anything but accesses, in Unix nanoseconds

	receiver string      // the replica's name in a cutoff; "" if no cutoff applies to it
	streams  atomic.Bool // the resync is over, so every further write checks the cutoff

	reading     lastReport   // when the replica last said that a slow read delays it
	allowsLease atomic.Bool  // by its latest REPLCONF LEASE
	files       atomic.Value // the text of its latest REPLCONF FILES
	copy        atomic.Value // and of its latest REPLCONF COPY

	accesses *accesslog.Peer // nil if the replica takes no REPLCONF ACCESSES

	sending sync.Mutex // held while backlog data is sent to the replica; feed.run releases it only to wait for new data

	mu    sync.Mutex // held while a keepalive is written
	taken bool       // a snapshot transfer is writing to the connection
	ended bool       // no snapshot transfer may start to use the connection any more
}

func newFeed(m *Feeds, conn net.Conn, hello Hello) *feed {
	f := &feed{m: m, conn: conn, hello: hello, sent: make(chan error, 1), acked: make(chan struct{})}
	if f.direct = sock.Take(conn); f.direct != nil {
		f.conn = f.direct
	}
	f.sending.Lock()
	f.ctx, f.end = context.WithCancelCause(m.ctx)
	f.member = hello.Native && m.cfg.Names().NodeID != ""
	if f.member && hello.Standby == "" {
		f.receiver = protocol.Receiver(hello.NodeID, f.name())
	}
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
	files, _ := f.files.Load().(string)
	copyReport, _ := f.copy.Load().(string)
	return ReplicaInfo{
		NodeID: f.hello.NodeID, Files: files, Copy: copyReport, KnowsFiles: f.hello.KnownLevel >= protocol.Release040Level,
		IP: ip, Port: port, State: *f.state.Load(), Offset: f.holder.Acked(),
		Lag: time.Since(time.Unix(0, f.heard.Load())), Reading: f.reading.age() < readingFor,
		Native: f.hello.Native, RunID: f.hello.RunID, Incarnation: incarnation,
		Client: f.hello.Client, Behind: f.behind(end), End: func() { f.end(errKilled) },
	}
}

// timedOut logs that repl-timeout has expired. It uses Redis's message, which monitoring tools match.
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
	if f.hello.Standby != "" {
		return ip + " (standby)"
	}
	return net.JoinHostPort(ip, strconv.Itoa(port))
}

// run serves the replica until its connection ends.
func (f *feed) run(unread []byte, q Request) {
	f.m.cfg.Log.Info("Replica " + f.name() + " asks for synchronization")
	stop := context.AfterFunc(f.ctx, func() { f.conn.Close() })
	leave := f.joinAccesses()
	defer leave()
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
	if err := f.admitOlder(&q); err != nil {
		return err
	}
	if err := f.passCutoff(); err != nil {
		return err
	}
	f.admitToFiller(&q)
	if f.hello.isServer() && q.Pos < f.m.cfg.Stream.withheldEnd.Load() {
		q.ID = "?"
	}
	resync, stream := f.resync, f.stream
	if f.hello.Standby != "" {
		resync, stream = standbyFeed{f}.resync, standbyFeed{f}.stream
	}
	ok, why := f.resume(q)
	if ok {
		f.m.partialOK.Add(1)
		if f.m.cfg.Resumed != nil {
			f.m.cfg.Resumed()
		}
		return stream()
	}
	if f.ctx.Err() != nil {
		return context.Cause(f.ctx)
	}
	if q.ID != "" && q.ID != "?" {
		f.m.partialErr.Add(1)
		if f.hello.Standby != "" {
			return standbyFeed{f}.refuse(q, why)
		}
	}
	if code, err := f.hello.checkFullResync(); err != nil {
		_ = f.write([]byte("-" + code + " " + err.Error() + "\r\n"))
		return err
	}
	f.m.full.Add(1)
	f.m.cfg.Log.Info("Partial resynchronization not possible: "+why, "replica", f.name())
	if err := resync(); err != nil {
		return err
	}
	return stream()
}

// resync performs a full resync: it sends a snapshot, and then the writes that were buffered on disk
// while the snapshot was sent.
func (f *feed) resync() error {
	if err := f.awaitResyncTurn(); err != nil {
		return err
	}
	defer f.m.resyncs.leave(f)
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
		// The replica detects the end of the snapshot only if the EOF marker is the last thing that it
		// has read. So send nothing more until the replica acknowledges.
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

// resume attempts a partial resync from the offset in q. If that is not possible, it returns the
// reason.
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
		// Since h.Match accepted the request, the replication history has changed or the backlog has
		// dropped the requested offset. Check again.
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

// write sends p. It fails when that takes longer than repl-timeout.
func (f *feed) write(p []byte) error {
	if err := f.ctx.Err(); err != nil {
		return err
	}
	_ = f.conn.SetWriteDeadline(time.Now().Add(f.m.cfg.Timeout()))
	_, err := f.conn.Write(p)
	return err
}

// handle executes one request from the replica. Only REPLCONF ACK, ACCESSES, READS, READING, LEASE and FILES have an effect;
// other REPLCONF requests are ignored. Any other command closes the connection, because its sender is
// an ordinary client that would mistake the replication stream for replies.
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
	case f.accesses != nil && isAccesses(args):
		f.accesses.Receive(accesslog.Copy(args[2]))
		return nil
	case isOldAccesses(args) && f.m.cfg.Accesses != nil:
		f.m.cfg.Accesses.ReceiveOld(f.m.cfg.Now(), args[2:])
		return nil
	case len(args) > 1 && is(args[1], "reading"):
		f.noteReading()
		return nil
	case len(args) == 3 && is(args[1], "lease"):
		f.allowsLease.Store(is(args[2], "yes"))
		return nil
	case len(args) == 3 && is(args[1], "files") && f.member && f.m.cfg.Reported != nil:
		f.files.Store(string(args[2]))
		f.m.cfg.Reported()
		return nil
	case len(args) == 3 && is(args[1], "copy") && f.member:
		f.copy.Store(string(args[2]))
		return nil
	case len(args) < 3, !is(args[1], "ack"):
		return nil
	}
	pos, err := strconv.ParseUint(string(args[2]), 10, 64)
	if err != nil {
		return fmt.Errorf("REPLCONF ACK %q from the replica is not a valid replication offset", args[2])
	}
	if end := f.m.cfg.Stream.Published(); pos > end {
		return fmt.Errorf("REPLCONF ACK %d is past the end of the stream, %d: the replica acknowledged data that this node has not sent", pos, end)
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

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cmd/internal/load"
)

// cutLength is how long a replica is cut off from its master.
const cutLength = 5 * time.Second

// partialSample holds the bytes and time that a replica needed to catch up after it was disconnected
// under load.
type partialSample struct {
	missing, moved int64 // stream bytes that the replica missed, and bytes that the master sent
	took           time.Duration
}

// partial measures a partial resync. It disconnects a replica while writes continue at a fixed rate,
// and counts the bytes that the master sends after the replica reconnects. The writes stop before the
// reconnection, so the number of missed bytes is known exactly.
func (o *replicationOptions) partial(ctx context.Context, master *deployment, m, r *load.Conn, one *partialSample) error {
	way, err := newRelay(master.addr())
	if err != nil {
		return err
	}
	defer way.close()
	if _, err := do(m, "CONFIG", "SET", "repl-backlog-size", "256mb"); err != nil {
		return err
	}
	if _, err := o.attach(r, way.addr()); err != nil {
		return err
	}
	full, err := infoNumber(m, "stats", "sync_full")
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		_, err := o.loadFor(ctx, master, 1, o.resyncRate, cutLength+time.Second)
		done <- err
	}()
	time.Sleep(time.Second)
	way.cut()
	if err := <-done; err != nil {
		return err
	}
	had, err := infoNumber(r, "replication", "slave_repl_offset")
	if err != nil {
		return err
	}
	want, err := infoNumber(m, "replication", "master_repl_offset")
	if err != nil {
		return err
	}
	began := time.Now()
	way.restore()
	for has := had; has < want; time.Sleep(2 * time.Millisecond) {
		if has, err = infoNumber(r, "replication", "slave_repl_offset"); err != nil {
			return err
		}
		if time.Since(began) > time.Minute {
			return errors.New("the replica that was cut off does not catch up with its master after reconnecting")
		}
	}
	one.took, one.moved, one.missing = time.Since(began), way.moved.Load(), want-had
	if now, err := infoNumber(m, "stats", "sync_full"); err != nil || now != full {
		return fmt.Errorf("cannot measure a partial resync: the disconnected replica needed a full resync (%v)", err)
	}
	return nil
}

// infoNumber reads a number from INFO.
func infoNumber(c *load.Conn, section, field string) (int64, error) {
	in, err := readInfo(c, section)
	if err != nil {
		return 0, err
	}
	if text, found := in[field]; found {
		return strconv.ParseInt(text, 10, 64)
	}
	return 0, fmt.Errorf("INFO %s has no %s", section, field)
}

// relay is a TCP forwarder between a replica and its master. Its cut and restore methods simulate a
// network outage. It counts the bytes that the master has sent since the last restore.
type relay struct {
	ln    net.Listener
	to    string
	moved atomic.Int64

	mu     sync.Mutex
	closed bool
	conns  []net.Conn
}

func newRelay(to string) (*relay, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &relay{ln: ln, to: to}
	go r.run()
	return r, nil
}

func (r *relay) addr() string { return r.ln.Addr().String() }

// run accepts connections and forwards them to the master until the relay is closed.
func (r *relay) run() {
	for {
		in, err := r.ln.Accept()
		if err != nil {
			return
		}
		out, err := net.DialTimeout("tcp", r.to, time.Second)
		if err != nil || !r.enter(in, out) {
			in.Close()
			if out != nil {
				out.Close()
			}
			continue
		}
		go r.pass(out, in, new(atomic.Int64)) // bytes from the replica to the master are not counted
		go r.pass(in, out, &r.moved)
	}
}

// enter registers the two connections of one forwarded link. It returns false while the relay
// simulates an outage.
func (r *relay) enter(in, out net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return false
	}
	r.conns = append(r.conns, in, out)
	return true
}

func (r *relay) pass(to, from net.Conn, count *atomic.Int64) {
	defer to.Close()
	defer from.Close()
	_, _ = io.Copy(io.MultiWriter(counter{count}, to), from)
}

// counter counts what is written to it.
type counter struct{ n *atomic.Int64 }

func (c counter) Write(p []byte) (int, error) {
	c.n.Add(int64(len(p)))
	return len(p), nil
}

// cut closes all relayed connections and rejects new ones until the relay is restored.
func (r *relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for _, c := range r.conns {
		c.Close()
	}
	r.conns = nil
}

func (r *relay) restore() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = false
	r.moved.Store(0)
}

func (r *relay) close() {
	r.ln.Close()
	r.cut()
}

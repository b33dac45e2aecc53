package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/conf"
)

const (
	// masterSilence is the read timeout for a master, which sends keepalive newlines while it prepares a snapshot.
	masterSilence = 60 * time.Second
	markLen       = 40 // size of the marker that ends a snapshot of unknown length

	// valkeyFormat asks Valkey for the newest snapshot format that a node reads. Without it, Valkey 9 uses an older
	// one, and aborts at the first hash with expiring fields.
	valkeyFormat = "REPLCONF version 9.0.0"
)

// Backup fetches a snapshot as a replica would and writes it atomically to the named file, or to c's output
// for "-". With functionsOnly, the snapshot contains only functions. If the server is a proxy, Backup fetches
// from one of its nodes.
func (c *Client) Backup(ctx context.Context, name string, functionsOnly bool) error {
	wants := []string{valkeyFormat, "REPLCONF capa eof", "REPLCONF rdb-only 1"}
	if functionsOnly {
		wants = append(wants, "REPLCONF rdb-filter-only functions")
	}
	m, err := c.sync(ctx, wants)
	if err != nil {
		return err
	}
	defer m.Close()
	stop := context.AfterFunc(ctx, func() { m.Close() })
	defer stop()
	if functionsOnly && m.refused != "" {
		return fmt.Errorf("%s does not support function-only snapshots: %s", c.opts.Addr, m.refused)
	}
	quiet := isStream(name) // the output may be the snapshot
	size, err := Save(name, c.out, check.WarnOfDisputes(m.snapshot, c.errs))
	if err == nil && !quiet {
		fmt.Fprintf(c.out, "Transfer finished with success after %d bytes\n", size)
	}
	return err
}

// Save writes the output of fill to the named file, or to stdout for "-", and returns its size. Only a complete
// file replaces an existing one. A pipe or a device is written to, not replaced.
func Save(name string, stdout io.Writer, fill func(io.Writer) error) (size int64, err error) {
	if !isStream(name) {
		return writeAtomic(name, fill)
	}
	w := &countingWriter{to: stdout}
	if name == "-" {
		err = fill(w)
		return w.size, err
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	w.to = f
	err = errors.Join(fill(w), f.Close())
	return w.size, err
}

// isStream reports whether name stands for something other than a regular file.
func isStream(name string) bool {
	info, err := os.Stat(name)
	return name == "-" || err == nil && !info.Mode().IsRegular()
}

type countingWriter struct {
	to   io.Writer
	size int64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.size += int64(n)
	return n, err
}

// Replica prints the commands that the server sends to its replicas until ctx is done.
func (c *Client) Replica(ctx context.Context) error {
	// The snapshot is not needed, so request an empty one. Filtering requires the eof capability.
	m, err := c.sync(ctx, []string{valkeyFormat, "REPLCONF capa eof", "REPLCONF rdb-filter-only "})
	if err != nil {
		return err
	}
	defer m.Close()
	stop := context.AfterFunc(ctx, func() { m.Close() })
	defer stop()
	if err := m.snapshot(io.Discard); err != nil {
		return err
	}
	if _, err := m.Write(resp.AppendCommand(nil, "REPLCONF", "ACK", "0")); err != nil { // the master starts the command stream after this ACK
		return err
	}
	if c.opts.Output != JSON && c.opts.Output != QuotedJSON {
		c.opts.Output = CSV // one command per line
	}
	stream := client.New(m, client.Options{Timeout: replyTimeout, MaxReply: maxReply})
	for {
		v, err := stream.Receive(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s ended the stream of replicated commands: %w", c.opts.Addr, err)
		}
		c.print(nil, v)
	}
}

// master is a connection on which SYNC was sent.
type master struct {
	net.Conn
	in      *bufio.Reader
	refused string // error reply to the last request before SYNC
}

// Read implements io.Reader.
func (m *master) Read(p []byte) (int, error) { return m.in.Read(p) }

// sync connects to the server and sends SYNC, which requests a snapshot and the replication stream.
// The wants argument lists REPLCONF commands to send first; sync continues even if an older server
// rejects them.
func (o *Options) sync(ctx context.Context, wants []string) (*master, error) {
	conn, raw, err := o.dial(ctx, io.Discard, nil)
	if err != nil {
		return nil, err
	}
	m := &master{Conn: raw, in: bufio.NewReaderSize(raw, 64<<10)}
	for _, line := range wants {
		v, err := conn.Do(ctx, strings.Split(line, " ")...)
		if v.Kind == 0 {
			raw.Close()
			return nil, err
		}
		m.refused = ""
		if err := v.Err(); err != nil {
			m.refused = err.Error()
		}
	}
	if _, err := raw.Write(resp.AppendCommand(nil, "SYNC")); err != nil {
		raw.Close()
		return nil, err
	}
	return m, nil
}

// snapshot reads the whole RDB snapshot from the master and writes it to w.
func (m *master) snapshot(w io.Writer) error {
	head := ""
	for head == "" { // skip the keepalive newlines that the master sends while it prepares the snapshot
		_ = m.SetReadDeadline(time.Now().Add(masterSilence))
		line, err := m.in.ReadString('\n')
		if err != nil {
			return fmt.Errorf("no snapshot received: %w", m.broken(err))
		}
		head = strings.TrimSpace(line)
	}
	left, mark := int64(-1), ""
	switch size, err := strconv.ParseInt(strings.TrimPrefix(head, "$"), 10, 64); {
	case strings.HasPrefix(head, "$EOF:") && len(head) == len("$EOF:")+markLen:
		mark = head[len("$EOF:"):]
	case err == nil && head[0] == '$' && size >= 0:
		left = size
	default:
		return fmt.Errorf("no snapshot received: %s", strings.TrimPrefix(head, "-"))
	}
	body := &countingWriter{to: w}
	if err := m.copy(body, left, []byte(mark)); err != nil {
		return fmt.Errorf("the snapshot is incomplete after %d bytes: %w", body.size, err)
	}
	return nil
}

// broken explains a failed read. A master that aborts a transfer does not tell its replica why.
func (m *master) broken(err error) error {
	const advice = "look for the reason in that server's log"
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s closed the connection; %s", m.RemoteAddr(), advice)
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// copy writes the snapshot's body to w. The parameter left is its size in bytes, or -1 if it ends with
// the marker mark instead. Nothing follows the marker, because the master then waits for an
// acknowledgement.
func (m *master) copy(w io.Writer, left int64, mark []byte) error {
	buf := make([]byte, 0, 64<<10)
	for left != 0 {
		room := buf[len(buf):cap(buf)]
		if left > 0 {
			room = room[:min(int64(len(room)), left)]
		}
		_ = m.SetReadDeadline(time.Now().Add(masterSilence))
		n, err := m.in.Read(room)
		if buf = buf[:len(buf)+n]; left > 0 {
			left -= int64(n)
		}
		ended := len(mark) > 0 && bytes.HasSuffix(buf, mark)
		if err != nil && !ended && left != 0 {
			return m.broken(err)
		}
		whole := max(len(buf)-len(mark), 0) // the remaining bytes may be the start of the marker
		if _, err := w.Write(buf[:whole]); err != nil {
			return err
		}
		if ended {
			return nil
		}
		buf = buf[:copy(buf, buf[whole:])]
	}
	return nil
}

// writeAtomic writes the output of fill to a temporary file, syncs it and renames it, so that only a complete
// file replaces an existing one.
func writeAtomic(name string, fill func(io.Writer) error) (size int64, err error) {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.part")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name()) // no effect after the rename
	err = fill(f)
	if err == nil {
		size, err = f.Seek(0, io.SeekCurrent)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return 0, err
	}
	return size, conf.SyncDir(filepath.Dir(name))
}

// Package unixmsg sends messages with open files between local processes over a Unix socket (SCM_RIGHTS, see unix(7)).
//
// A message is a four-byte length followed by a JSON value. File descriptors are sent as control data
// together with the length. Processes of different releases can communicate as long as each finds the
// JSON fields that it needs.
package unixmsg

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is one end of a socket pair. One goroutine may send while another receives.
type Conn struct{ c *net.UnixConn }

const (
	// MaxSize is the size of the largest message, in bytes.
	MaxSize = 256 << 20
	// MaxFiles is how many files a message may have.
	MaxFiles = 250 // SCM_MAX_FD is 253
	// sendLimit is the timeout for Send, which blocks while the peer does not read.
	sendLimit = 30 * time.Second
)

// ErrTooLarge means that a message was not sent because of its size.
var ErrTooLarge = errors.New("the message is too large")

// Pair makes two connected sockets, to be passed on or given to New.
func Pair() (a, b *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot make a pair of sockets: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), "socket"), os.NewFile(uintptr(fds[1]), "socket"), nil
}

// PairOfConns makes two connected ends in this process, for tests.
func PairOfConns() (a, b *Conn, err error) {
	fa, fb, err := Pair()
	if err != nil {
		return nil, nil, err
	}
	a, err = New(fa)
	b, errB := New(fb)
	return a, b, errors.Join(err, errB)
}

// New takes over a socket that Pair has made. It closes the file.
func New(socket *os.File) (*Conn, error) {
	defer socket.Close()
	c, err := net.FileConn(socket)
	if err != nil {
		return nil, err
	}
	u, ok := c.(*net.UnixConn)
	if !ok {
		c.Close()
		return nil, fmt.Errorf("%s is not a Unix socket", socket.Name())
	}
	return &Conn{u}, nil
}

// Send sends a message with copies of open files. The caller keeps its own descriptors.
func (c *Conn) Send(message any, fds ...int) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	if len(body) > MaxSize || len(fds) > MaxFiles {
		return fmt.Errorf("%w: %d bytes and %d files", ErrTooLarge, len(body), len(fds))
	}
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	if err := c.c.SetWriteDeadline(time.Now().Add(sendLimit)); err != nil {
		return err
	}
	if _, _, err := c.c.WriteMsgUnix(binary.BigEndian.AppendUint32(nil, uint32(len(body))), rights, nil); err != nil {
		return err
	}
	_, err = c.c.Write(body)
	return err
}

// Receive waits for a message. The caller owns the returned files. io.EOF means that the peer has closed its
// end or exited.
func (c *Conn) Receive(message any) (files []*os.File, err error) {
	var head [4]byte
	rights := make([]byte, unix.CmsgSpace(4*MaxFiles))
	n, have, _, _, err := c.c.ReadMsgUnix(head[:], rights)
	if err == nil && n == 0 {
		err = io.EOF
	}
	if err != nil {
		return nil, err
	}
	if files, err = filesIn(rights[:have]); err == nil {
		err = c.receiveBody(head[:n], message)
	}
	if err != nil {
		CloseAll(files)
		return nil, err
	}
	return files, nil
}

func (c *Conn) receiveBody(head []byte, message any) error {
	var size [4]byte
	if _, err := io.ReadFull(c.c, size[copy(size[:], head):]); err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(size[:])
	if length > MaxSize {
		return fmt.Errorf("a message of %d bytes is too large", length)
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(c.c, body); err != nil {
		return err
	}
	return json.Unmarshal(body, message)
}

// filesIn takes the files out of the control data of a message.
func filesIn(control []byte) (files []*os.File, err error) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return nil, err
	}
	for _, m := range messages {
		fds, err := unix.ParseUnixRights(&m)
		if err != nil {
			return files, err
		}
		for _, fd := range fds {
			unix.CloseOnExec(fd)
			files = append(files, os.NewFile(uintptr(fd), "passed"))
		}
	}
	return files, nil
}

// CloseAll closes all the given files.
func CloseAll(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}

// SetReceiveLimit sets the deadline for Receive. The zero time means no deadline.
func (c *Conn) SetReceiveLimit(t time.Time) error { return c.c.SetReadDeadline(t) }

// StopReceiving makes the peer's Send fail from now on. Receive still returns what was sent before, and then io.EOF.
func (c *Conn) StopReceiving() error { return c.c.CloseRead() }

// Close closes this end.
func (c *Conn) Close() error { return c.c.Close() }

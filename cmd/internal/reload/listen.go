// Package reload carries reload requests to a running component, and their outcome back.
//
// A request is a SIGHUP, or a connection to an abstract unix socket that is named after the process.
// The socket needs no file and no password: the kernel identifies the peer, and only root and the
// component's own user are served, as with signals.
package reload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Request is a pending request to reload. The component calls the function exactly once to report the
// outcome of the reload.
type Request func(outcome error)

// Unattended is a Request that discards the outcome, for reloads that nobody waits for.
func Unattended(error) {}

// Note is the outcome of a reload that has succeeded, and leaves something for the operator to do. It is an error
// only so that it can be passed to a Request, and returned by Ask.
type Note string

func (n Note) Error() string { return string(n) }

// Overridden is the outcome of a reload that has applied all but the edits that a command overrides. Nothing is rolled
// back, but the operator must act. It may have hashes of passwords, so it is not for a log.
type Overridden string

func (o Overridden) Error() string { return string(o) }

var subcommand = regexp.MustCompile(`(?m)^\s+holdfast\s(cli|config\sreset)\s`)

// WithFlags adds flags to the commands that apply the edits, so that they find the group.
func (o Overridden) WithFlags(flags string) Overridden {
	return Overridden(subcommand.ReplaceAllStringFunc(string(o), func(words string) string { return words + flags + " " }))
}

// After adds o, unless it is empty, to a Note or to nil.
func (o Overridden) After(note error) error {
	if o == "" {
		return note
	}
	return errors.Join(note, o)
}

// Succeeded returns the outcome of a component's reload that has left the named directives for a restart, and
// has further notes. It is nil if there is nothing to say.
func Succeeded(restart, notes []string) error {
	if len(restart) > 0 {
		notes = append([]string{"Not applied until a restart: " + strings.Join(restart, ", ")}, notes...)
	}
	if len(notes) == 0 {
		return nil
	}
	return Note(strings.Join(notes, "\n"))
}

// answer is the JSON message that reports the outcome of a reload. It is the only message sent on the
// reload socket.
type answer struct {
	Error string // why the reload failed; empty on success
	Note  Note   `json:",omitempty"` // earlier releases ignore it

	Overridden Overridden `json:",omitempty"` // 0.4.0 ignores it
}

const (
	answerTimeout = time.Second
	acceptRetry   = 100 * time.Millisecond
)

// Listen returns a channel of the reload requests that this process receives by SIGHUP or on its
// socket. Calling stop ends the listening and closes the channel.
func Listen(log *slog.Logger) (requests <-chan Request, stop func()) {
	out := make(chan Request)
	ctx, cancel := context.WithCancel(context.Background())
	deliver := func(r Request) {
		select {
		case out <- r:
		case <-ctx.Done():
			r(ErrStopping)
		}
	}
	var sources sync.WaitGroup
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	sources.Go(func() {
		for range hangups {
			deliver(Unattended)
		}
	})
	if ln, err := net.ListenUnix("unix", socketOf(os.Getpid())); err != nil {
		log.Warn("holdfast reload cannot report outcomes for this process, because its reload socket could not be opened (SIGHUP still reloads it): " + err.Error())
	} else {
		context.AfterFunc(ctx, func() { ln.Close() })
		sources.Go(func() { accept(ln, deliver) })
	}
	return out, func() {
		cancel()
		signal.Stop(hangups)
		close(hangups)
		sources.Wait()
		close(out)
	}
}

// ErrStopping is the outcome of a request to a component that is shutting down.
var ErrStopping = errors.New("the process is stopping and cannot be reloaded")

func accept(ln *net.UnixListener, deliver func(Request)) {
	for {
		conn, err := ln.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors
			time.Sleep(acceptRetry)
			continue
		}
		if peer, err := peerOf(conn); err != nil || peer.Uid != 0 && int(peer.Uid) != os.Geteuid() {
			respond(conn, errors.New("permission denied: run the command as root or as the user of the process"))
			continue
		}
		deliver(func(outcome error) { respond(conn, outcome) })
	}
}

func respond(conn net.Conn, outcome error) {
	defer conn.Close()
	var a answer
	if overridden := errors.As(outcome, &a.Overridden); outcome != nil && !errors.As(outcome, &a.Note) && !overridden {
		a.Error = outcome.Error()
	}
	_ = conn.SetWriteDeadline(time.Now().Add(answerTimeout))
	_ = json.NewEncoder(conn).Encode(a) // the caller may have left
}

// socketOf returns the address of the reload socket of process pid. The name includes the PID
// namespace, because containers that share a network namespace can have the same process ids.
func socketOf(pid int) *net.UnixAddr {
	namespace, _ := os.Readlink("/proc/self/ns/pid")
	return &net.UnixAddr{Net: "unix", Name: fmt.Sprintf("@holdfast/reload/%s/%d", namespace, pid)}
}

func peerOf(conn *net.UnixConn) (peer *syscall.Ucred, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	closed := raw.Control(func(fd uintptr) {
		peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	return peer, errors.Join(closed, err)
}

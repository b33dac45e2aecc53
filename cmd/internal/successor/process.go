package successor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"

	"holdfast/backend/netio/unixmsg"
	"holdfast/cmd/internal/child"
)

// process is the parent's handle on a server, which runs either in the parent process itself or in a
// child process.
type process struct {
	pid      int
	done     chan struct{} // closed when the server has stopped serving
	err      error         // exit reason; valid once done is closed
	handOver func(socket *os.File, next int)
	signal   func(syscall.Signal)
}

// runHere runs s in this process until ctx is done.
func runHere(ctx context.Context, s Server, report func(message), log *slog.Logger) *process {
	p := &process{pid: os.Getpid(), done: make(chan struct{}), signal: func(syscall.Signal) {}}
	var oneAtATime sync.Mutex
	p.handOver = func(socket *os.File, next int) {
		go func() {
			oneAtATime.Lock()
			defer oneAtATime.Unlock()
			handOver(s, socket, next, report, log)
		}()
	}
	go func() {
		defer close(p.done)
		p.err = s.Run(ctx)
	}()
	return p
}

// startChild starts a new process of the program with this process's arguments. The child receives the
// listeners and clients of the serving process through socket.
func startChild(socket *os.File, report func(message)) (*process, error) {
	path, err := Program()
	if err != nil {
		return nil, err
	}
	ours, theirs, err := unixmsg.Pair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	control, err := unixmsg.New(ours)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(path, os.Args[1:]...)
	cmd.Env = append(withoutSupervisor(os.Environ()), mark+"="+takesReports)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.ExtraFiles = []*os.File{socket, theirs}
	started, err := child.Start(cmd)
	if err != nil {
		return nil, errors.Join(err, control.Close())
	}
	return follow(started, control, report), nil
}

// follow returns a handle on child c. It passes the messages that the child sends on the control
// socket to report.
func follow(c *child.Process, control *unixmsg.Conn, report func(message)) *process {
	p := &process{pid: c.PID, done: make(chan struct{}), signal: func(sig syscall.Signal) { _ = c.Signal(sig) }}
	p.handOver = func(socket *os.File, next int) {
		defer socket.Close() // if Send fails, the new process sees the socket close and exits
		_ = control.Send(message{Replace: true, Next: next}, int(socket.Fd()))
	}
	go func() {
		<-c.Done()
		_ = control.StopReceiving() // EOF may never come: a process started by the child may hold the other end
	}()
	go func() {
		defer close(p.done)
		defer control.Close()
		p.err = awaitEnd(c, control, report)
	}()
	return p
}

// awaitEnd passes a child's messages to report until the child has handed over to a new process or has
// exited. It returns the error that the child failed with, if any.
func awaitEnd(c *child.Process, control *unixmsg.Conn, report func(message)) error {
	for {
		var m message
		switch _, err := control.Receive(&m); {
		case m.Retired:
			return nil
		case m.Fatal != "":
			<-c.Done()
			return errors.New(m.Fatal)
		case err != nil:
			if <-c.Done(); c.Err() != nil {
				return fmt.Errorf("process %d exited: %w", c.PID, c.Err())
			}
			return nil
		}
		report(m)
	}
}

// withoutSupervisor removes NOTIFY_SOCKET from env, so that a child started by a reload does not
// notify systemd. Only the process that systemd started does that.
func withoutSupervisor(env []string) []string {
	return slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
}

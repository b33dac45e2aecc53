// Package successor reloads a server by replacing its process. The new process uses the executable and
// the configuration file that are on disk at the time of the reload.
//
// The first process stays until the end, because systemd, a container, a shell or `holdfast up` waits
// for it. It serves until the first reload. From then on it is only the parent: it starts successors,
// reports the outcome of reloads, and forwards signals. Its children exit with it.
//
// If the parent process runs an earlier release, it cannot report the outcome of a reload. Its child
// therefore takes on the parent's duties too. That child exits when the original parent replaces it.
package successor

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"sync"
	"syscall"

	"holdfast/backend/netio/unixmsg"
)

// Server is a component that another process can take over from.
type Server interface {
	Run(ctx context.Context) error
	// HandOver passes the server's listeners and clients to the new process at the other end of next,
	// after which Run returns. If HandOver fails, the server continues to serve.
	HandOver(next *unixmsg.Conn) error
	// AwaitRelays returns when this process no longer relays any connection for a process that has
	// replaced it.
	AwaitRelays()
	// Unapplied returns the arguments of reload.Succeeded, after a new process has taken over.
	Unapplied() (restart, notes []string)
}

const (
	// mark is the name of an environment variable that is set in a process started by a reload.
	mark = "HOLDFAST_SUCCESSOR"
	// takesReports is the value of HOLDFAST_SUCCESSOR if the parent understands all fields of the
	// message type. A parent of an earlier release treats every message as a request for a reload.
	takesReports = "2"
)

// The file descriptors of the sockets that a new process inherits: one to the process that it
// replaces, and one to its parent.
const (
	handoverFile = 3 + iota
	parentFile
)

// message is sent between the parent process, which coordinates reloads, and a child process, which
// serves clients.
type message struct {
	Replace  bool     // from the parent: hand the clients over through the attached socket; from the child: a request for a reload
	Next     int      // the id of the new process that the handover goes to
	Rejected string   // why the child could not hand its clients to the new process; the child continues to serve
	Retired  bool     // the child has passed its clients to the new process, and only relays connections for it
	Warnings []string // what the new process adds to the outcome of the reload
	Fatal    string   // the error because of which the child process is exiting
}

// Started reports whether this process was started to take over from another one.
func Started() bool { return os.Getenv(mark) != "" }

// Previous returns the connection to the old process that this process takes over from.
func Previous() (*unixmsg.Conn, error) {
	return unixmsg.New(os.NewFile(handoverFile, "handover"))
}

// Fail tells the parent, if there is one, why this process is about to exit.
func Fail(err error) { tellParent(message{Fatal: err.Error()}) }

// Warn has the parent, if there is one, add warnings to the outcome of the reload that started this process.
func Warn(warnings []string) { tellParent(message{Warnings: warnings}) }

// Run runs s, and the processes that replace it in reloads, until ctx is done or the process that is
// serving fails.
func Run(ctx context.Context, s Server, log *slog.Logger) error {
	if os.Getenv(mark) == takesReports {
		return runChild(ctx, s, log)
	}
	return runParent(ctx, s, log)
}

// runChild runs s in a process that was started by a reload. It forwards SIGHUP to the parent process
// as a reload request, and hands over the clients when the parent says so. Its goroutines run until
// the process exits.
func runChild(ctx context.Context, s Server, log *slog.Logger) error {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			tellParent(message{Replace: true})
		}
	}()
	go takeOrders(func(socket *os.File, next int) { handOver(s, socket, next, tellParent, log) })
	if err := s.Run(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	tellParent(message{Retired: true})
	debug.FreeOSMemory()
	s.AwaitRelays()
	return nil
}

func handOver(s Server, socket *os.File, next int, report func(message), log *slog.Logger) {
	conn, err := unixmsg.New(socket)
	if err == nil {
		err = s.HandOver(conn)
	}
	if err != nil {
		log.Warn("The reload failed. This process could not be replaced and continues to serve: " + err.Error())
		report(message{Next: next, Rejected: err.Error()})
	}
}

var (
	toParent = sync.OnceValues(func() (*unixmsg.Conn, error) { return unixmsg.New(os.NewFile(parentFile, "parent")) })
	sending  sync.Mutex // serializes sends on toParent
)

func tellParent(m message) {
	if os.Getenv(mark) != takesReports {
		return
	}
	sending.Lock()
	defer sending.Unlock()
	if conn, err := toParent(); err == nil {
		_ = conn.Send(m) // fails only if the parent no longer listens
	}
}

// takeOrders calls obey each time the parent process orders this process to hand over its clients. The
// arguments of obey are a socket connected to the new process, and that process's id.
func takeOrders(obey func(socket *os.File, next int)) {
	for conn, err := toParent(); err == nil; {
		var m message
		var sockets []*os.File
		sockets, err = conn.Receive(&m)
		for _, socket := range sockets {
			obey(socket, m.Next)
		}
	}
}

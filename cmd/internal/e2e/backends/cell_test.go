package backends

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/testonly/sessions"
)

// stage is what the rows of one event share.
type stage struct {
	event           event
	servers         sessions.Kind
	shared          *proxy // for a crowded event, a second proxy, whose subscribers share connections
	keeping         *proxy // a proxy whose subscribers stay connected across the event
	master, replica node   // replaced before over is closed

	prepared, acted  sync.WaitGroup // the rows that have yet to build their state, and to finish their part in the event
	waiting, blocked atomic.Int32   // the number of rows that wait for the event, and of their blocked clients
	begun, over      chan struct{}
}

// cell is one row at one back end and event.
type cell struct {
	*testing.T
	*stage
	own        *proxy
	id         string // unique in this process
	documented string // the outcome that the manual promises; empty if the row has no line
	outcome    string // set by a row that has a line
	met        bool   // the row has called during
}

var lastID atomic.Int64

func nextID() string { return fmt.Sprint("c", lastID.Add(1), "_") }

// during calls act when the event begins, and returns when the endpoint has recovered. The event waits for act, so
// act must not wait for the master.
func (c *cell) during(act func()) {
	c.met = true
	c.waiting.Add(1)
	c.prepared.Done()
	<-c.begun
	func() {
		defer c.acted.Done()
		act()
	}()
	<-c.over
}

// awaitEvent returns when the event has happened.
func (c *cell) awaitEvent() { c.during(func() {}) }

// expand replaces each # with a prefix that is unique to the cell and belongs to the shard which the event disturbs.
func (c *cell) expand(text string) string { return strings.ReplaceAll(text, "#", "{"+homeTag+"}"+c.id) }

// classify sets the outcome to the one that the reply stands for. The arguments alternate between the beginning of
// a reply and its outcome.
func (c *cell) classify(reply string, outcomes ...string) {
	c.Helper()
	for i := 0; i < len(outcomes); i += 2 {
		if strings.HasPrefix(reply, c.expand(outcomes[i])) {
			c.outcome = outcomes[i+1]
			return
		}
	}
	c.Fatalf("unexpected reply %q", reply)
}

func (c *cell) eventually(what string, cond func() bool) {
	c.Helper()
	testkit.Within(c, *patience, what, func() error {
		if !cond() {
			return errors.New("it is not so")
		}
		return nil
	})
}

// get requests a path at the proxy's admin address.
func (c *cell) get(path string) (status int, body string) {
	c.Helper()
	res, err := (&http.Client{Timeout: *patience}).Get("http://" + c.own.admin + path)
	if err != nil {
		c.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		c.Fatal(err)
	}
	return res.StatusCode, string(text)
}

// caller is a connection of a cell. A request is a line of words, in which # is expanded, followed by literal
// arguments. Replies are written as sessions.Format prints them.
type caller struct {
	cell *cell
	conn *sessions.Conn
	last string // the latest request, for error messages
}

// connect returns a new client of the endpoint.
func (c *cell) connect() *caller { return c.dial(c.own.addr) }

func (c *cell) dial(addr string) *caller {
	c.Helper()
	conn, err := sessions.Dial(addr, *patience)
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(conn.Abort)
	return &caller{cell: c, conn: conn}
}

func (c *caller) encode(out []byte, request string, literal ...string) []byte {
	c.last = request
	return resp.AppendCommand(out, append(strings.Fields(c.cell.expand(request)), literal...)...)
}

func (c *caller) write(out []byte) {
	c.cell.Helper()
	if err := c.conn.Send(out, *patience); err != nil {
		c.cell.Fatalf("%s: %v", c.last, err)
	}
}

func (c *caller) send(request string, literal ...string) { c.write(c.encode(nil, request, literal...)) }

// submit sends a request, and returns when the proxy has read it: the proxy itself answers the ECHO in the same write.
func (c *caller) submit(request string) {
	c.cell.Helper()
	c.write(c.encode(c.encode(nil, "ECHO read"), request))
	c.expect("$read")
}

// poll returns the next frame, if one arrives in time.
func (c *caller) poll(limit time.Duration) (v resp.Value, ok bool) {
	c.cell.Helper()
	v, err := c.conn.ReadFrame(limit)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.cell.Fatalf("after %s: %v", c.last, err)
	}
	return v, err == nil
}

func (c *caller) value() resp.Value {
	c.cell.Helper()
	v, ok := c.poll(*patience)
	if !ok {
		c.cell.Fatalf("after %s: nothing arrived within %v", c.last, *patience)
	}
	return v
}

func (c *caller) next() string {
	c.cell.Helper()
	return sessions.Format(c.value())
}

func (c *caller) do(request string, literal ...string) string {
	c.cell.Helper()
	c.send(request, literal...)
	return c.next()
}

// expect checks the next frame. A want that ends in a space is only its beginning.
func (c *caller) expect(want string) {
	c.cell.Helper()
	got, want := c.next(), c.cell.expand(want)
	if got != want && !(strings.HasSuffix(want, " ") && strings.HasPrefix(got, want)) {
		c.cell.Fatalf("after %s: got %q, want %q", c.last, got, want)
	}
}

// call sends a request and checks its reply.
func (c *caller) call(want, request string, literal ...string) *caller {
	c.cell.Helper()
	c.send(request, literal...)
	c.expect(want)
	return c
}

func (c *caller) info(section string) resp.Info {
	c.cell.Helper()
	c.send("INFO", section)
	return resp.ParseInfo(c.value().Text)
}

// exchange sends an encoded request, and returns its reply or the error as text. Any goroutine may call it.
func (c *caller) exchange(request []byte) string {
	if err := c.conn.Send(request, *patience); err != nil {
		return err.Error()
	}
	v, err := c.conn.ReadFrame(*patience)
	if err != nil {
		return err.Error()
	}
	return sessions.Format(v)
}

// Package cli is the command-line client. It runs single commands, an interactive prompt, and tools such as
// key scans and backups.
//
// It works with any RESP server and prints like redis-cli: formatted on a terminal, raw otherwise. It has no
// cluster mode or LRU test. redis-cli also works with Holdfast.
package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/printable"
)

// Options holds the connection, authentication and output settings.
type Options struct {
	Addr     string // host:port, or the path of a Unix socket
	User     string
	Password string
	DB       int
	RESP3    bool
	TLS      *tls.Config // TLS configuration; nil disables TLS
	// NodeTLS returns the TLS configuration for the nodes behind a proxy, or nil if it lacks their group's CA.
	NodeTLS func(groupCA bool) (*tls.Config, error)
	Output  Output
	// In raw output, Between separates the elements of a reply and Behind follows each reply.
	Between, Behind string
	Repeat          int           // times a command is sent; 0: once; negative: forever
	Interval        time.Duration // delay between repetitions

	Check bool // as in client.Options
}

// Output is how replies are printed.
type Output int

// Output formats.
const (
	ForPeople Output = iota
	Bare
	CSV
	JSON
	QuotedJSON // JSON whose strings are all printable
)

// ErrReply means that the server's reply was an error, which was printed.
var ErrReply = errors.New("the reply is an error")

// Client is the command-line client. It holds one connection to a server and prints the replies.
type Client struct {
	opts  Options
	out   io.Writer
	errs  io.Writer
	conn  *client.Conn // connection to the server; nil while disconnected
	multi bool         // between MULTI and EXEC
}

// New returns a client that prints replies to out, and warnings and errors to errs. It connects on the first command.
func New(o Options, out, errs io.Writer) *Client {
	if o.Between == "" {
		o.Between = "\n"
	}
	if o.Behind == "" {
		o.Behind = "\n"
	}
	return &Client{opts: o, out: out, errs: errs}
}

// Close ends the connection.
func (c *Client) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
	c.multi = false
}

// Do sends a command Options.Repeat times and prints the replies. It returns ErrReply if the last reply was
// an error, and stops immediately on a connection error.
func (c *Client) Do(ctx context.Context, args ...string) error {
	for i := 0; ; {
		err := c.once(ctx, args...)
		if i++; err != nil && !errors.Is(err, ErrReply) || ctx.Err() != nil || c.opts.Repeat >= 0 && i >= c.opts.Repeat {
			return err
		}
		poll.Sleep(ctx, c.opts.Interval)
	}
}

// once sends one command and prints its reply. For subscriptions and MONITOR it prints all further replies
// until ctx is done. It returns ErrReply or a connection error.
func (c *Client) once(ctx context.Context, args ...string) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	conn := c.conn
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // only Close interrupts a blocked read
	defer stop()
	if c.opts.RESP3 && unsubscribes(args[0]) {
		return c.unsubscribe(ctx, args)
	}
	v, err := conn.Do(ctx, args...)
	for left := replies(args); ; left-- {
		if v.Kind == 0 { // no reply came
			return c.lost(ctx, err)
		}
		if v.Err() != nil && strings.HasPrefix(v.Text, protocol.PhraseExpectsTLS) {
			return c.lost(ctx, v.Err())
		}
		c.print(args, v)
		if v.Err() != nil {
			return ErrReply
		}
		c.remember(args)
		if left == 1 {
			return nil
		}
		v, err = c.conn.Receive(ctx)
	}
}

// lost closes a connection that failed before the reply arrived. It returns nil if the user cancelled the wait.
func (c *Client) lost(ctx context.Context, err error) error {
	multi := c.multi
	c.Close()
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		//lint:ignore ST1005 the text is redis-cli's, which scripts look for
		err = errors.New("Error: Server closed the connection")
	}
	switch {
	case ctx.Err() != nil:
		return nil
	case multi:
		return fmt.Errorf("%w; the transaction was lost with the connection, so further commands are no longer inside MULTI", err)
	}
	return err
}

// unsubscribe runs an unsubscribe command in RESP3, where the confirmations are pushes. The reply to a
// trailing PING marks their end.
func (c *Client) unsubscribe(ctx context.Context, args []string) error {
	c.conn.Tell(args...)
	v, err := c.conn.Do(ctx, "PING")
	if v.Err() == nil {
		if v.Kind == 0 {
			return c.lost(ctx, err)
		}
		return nil
	}
	c.print(args, v) // a rejected command gets an ordinary error reply
	if v, err := c.conn.Receive(ctx); v.Kind == 0 {
		return c.lost(ctx, err)
	}
	return ErrReply
}

// remember records the connection state that a reconnect must restore and the prompt shows.
func (c *Client) remember(args []string) {
	switch strings.ToLower(args[0]) {
	case "select":
		if db, err := strconv.Atoi(args[len(args)-1]); err == nil {
			c.opts.DB = db
		}
	case "auth":
		c.opts.User, c.opts.Password = "", args[len(args)-1]
		if len(args) == 3 {
			c.opts.User = args[1]
		}
	case "hello":
		if len(args) > 1 {
			c.opts.RESP3 = args[1] == "3"
		}
	case "multi":
		c.multi = true
	case "exec", "discard":
		c.multi = false
	case "reset":
		c.multi, c.opts.RESP3, c.opts.DB = false, false, 0
	}
}

// replies returns the number of replies to expect for a command, or 0 if the command streams replies
// indefinitely, as SUBSCRIBE does.
func replies(args []string) int {
	switch strings.ToLower(args[0]) {
	case "subscribe", "psubscribe", "ssubscribe", "monitor", "psync", "sync":
		return 0
	}
	if unsubscribes(args[0]) {
		return max(1, len(args)-1) // one for each channel
	}
	return 1
}

func unsubscribes(command string) bool {
	switch strings.ToLower(command) {
	case "unsubscribe", "punsubscribe", "sunsubscribe":
		return true
	}
	return false
}

func (c *Client) connect(ctx context.Context) error {
	if c.conn != nil && c.conn.Broken() == nil {
		return nil
	}
	c.Close()
	conn, _, err := c.opts.dial(ctx, c.errs, func(v resp.Value) { c.print(nil, v) })
	c.conn = conn
	return err
}

// print writes the reply to a command. Human-readable text, such as INFO, is written verbatim in every output format.
func (c *Client) print(command []string, v resp.Value) {
	if readable(command) && v.Err() == nil && !v.Null && !isAggregate(v.Kind) {
		if c.opts.Output == ForPeople && !strings.EqualFold(command[0], "lolwut") { // that one draws with colors
			v.Text = printable.Text(v.Text)
		}
		_, _ = io.WriteString(c.out, v.Text)
		return
	}
	var text string
	switch c.opts.Output {
	case Bare:
		text = RawBetween(v, c.opts.Between) + c.opts.Behind
	case CSV:
		text = asCSV(v) + "\n"
	case JSON, QuotedJSON:
		text = asJSON(v, c.opts.Output == QuotedJSON) + "\n"
	default:
		text = printable.Text(Format(v)) // Format quotes only bulk strings
	}
	_, _ = io.WriteString(c.out, text)
}

// readable reports whether a command's reply is human-readable text to be printed verbatim. It
// recognizes the same commands as redis-cli (cliSendCommand).
func readable(command []string) bool {
	if len(command) == 0 {
		return false
	}
	sub := ""
	if len(command) > 1 {
		sub = strings.ToLower(command[1])
	}
	switch strings.ToLower(command[0]) {
	case "info", "lolwut":
		return true
	case "client":
		return sub == "list" || sub == "info"
	case "cluster":
		return sub == "nodes" || sub == "info"
	case "debug":
		return sub == "htstats" || sub == "htstats-key" || sub == "client-eviction"
	case "latency":
		return sub == "doctor" || sub == "graph"
	case "memory":
		return sub == "doctor" || sub == "malloc-stats"
	}
	return false
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/reach"
	"holdfast/conf"
)

// replyTimeout is the timeout for a reply. It is long because commands may block.
const replyTimeout = 24 * time.Hour

// connectTime is the timeout for the connect, and again for handshake and login.
const connectTime = 30 * time.Second

// maxReply is the maximum size of a reply in bytes.
const maxReply = 1 << 30

// Dial returns a connection on which the client has logged in and selected the protocol and database.
// Warnings go to errs.
func (o *Options) Dial(ctx context.Context, errs io.Writer) (net.Conn, error) {
	_, raw, err := o.dial(ctx, errs, nil)
	return raw, err
}

// dial connects, authenticates, and selects the protocol and database. raw is the connection underlying conn.
func (o *Options) dial(ctx context.Context, errs io.Writer, onPush func(resp.Value)) (conn *client.Conn, raw net.Conn, err error) {
	network := "tcp"
	if strings.HasPrefix(o.Addr, "/") || strings.HasPrefix(o.Addr, ".") {
		network = "unix"
	}
	if err := poll.Connect(ctx, func() error {
		raw, err = (&net.Dialer{Timeout: connectTime}).DialContext(ctx, network, o.Addr)
		return err
	}); err != nil {
		return nil, nil, o.unreachable(err)
	}
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	silent := time.AfterFunc(time.Second, func() { // the plain port of Redis never answers a handshake
		if err := (reach.Server{Addr: o.Addr, TLS: o.TLS}).Diagnose(ctx); err != nil {
			giveUp(err)
		}
	})
	raw, err = resolver.Default.Secure(ctx, new(net.Dialer), raw, o.Addr, o.TLS)
	if silent.Stop(); err != nil {
		return nil, nil, o.unreachable(cmp.Or(context.Cause(ctx), err))
	}
	conn = client.New(raw, client.Options{Timeout: replyTimeout, MaxReply: maxReply, OnPush: onPush, Check: o.Check})
	if err := o.introduce(ctx, conn, errs); err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, raw, nil
}

// unreachable returns redis-cli's connection error, which scripts match, with the cause worded as by C's strerror.
func (o *Options) unreachable(err error) error {
	if number := syscall.Errno(0); errors.As(err, &number) {
		reason := number.Error()
		err = errors.New(strings.ToUpper(reason[:1]) + reason[1:])
	} else if dns := (*net.DNSError)(nil); errors.As(err, &dns) {
		err = errors.New("Name or service not known (" + dns.Err + ")")
	} else if errors.Is(err, context.DeadlineExceeded) {
		//lint:ignore ST1005 see above
		err = errors.New("Connection timed out")
	}
	//lint:ignore ST1005 see above
	return fmt.Errorf("Could not connect to Redis at %s: %w", conf.HideURLPasswords(o.Addr), err)
}

// introduce performs the connection handshake. If the server requires no password, a password (for example
// from REDISCLI_AUTH) causes only a warning.
func (o *Options) introduce(ctx context.Context, c *client.Conn, errs io.Writer) error {
	switch v, err := c.LogIn(ctx, o.User, o.Password); {
	case strings.Contains(v.Text, "without any password configured"):
		fmt.Fprintf(errs, "AUTH failed: %s\n", v.Text)
	case err != nil:
		return fmt.Errorf("AUTH failed: %w", err)
	}
	var steps [][]string
	if o.RESP3 {
		steps = append(steps, []string{"HELLO", "3"})
	}
	if o.DB != 0 {
		steps = append(steps, []string{"SELECT", strconv.Itoa(o.DB)})
	}
	for _, step := range steps {
		if _, err := c.Do(ctx, step...); err != nil {
			return fmt.Errorf("%s failed: %w", step[0], err)
		}
	}
	return nil
}

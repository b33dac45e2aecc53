package addressagent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// Client calls the agent. It is safe for concurrent use, because each call has its own connection. A call that has
// returned, even for its context, cannot overtake a later one. Every context needs a deadline.
type Client struct{ socket string }

// NewClient returns a client of the agent at the named socket, which need not run yet.
func NewClient(socket string) *Client { return &Client{socket} }

// Check returns the hardware addresses of this machine, and those of others that answer for addr within a quarter
// of a second. The error says why this machine cannot hold addr, and what to do.
func (c *Client) Check(ctx context.Context, addr netip.Addr) (own, answering []string, err error) {
	r, err := c.call(ctx, request{Call: "check", Addr: addr})
	return r.Own, r.Answering, err
}

// Holds reports whether addr is on an interface, with the agent's lifetime, or hidden by HoldInDoubt.
func (c *Client) Holds(ctx context.Context, addr netip.Addr) (bool, error) {
	r, err := c.call(ctx, request{Call: "holds", Addr: addr})
	return r.Holds, err
}

// Hold adds and announces addr, or renews it, for 3 seconds. It does not wait for the hook.
func (c *Client) Hold(ctx context.Context, addr netip.Addr) error {
	_, err := c.call(ctx, request{Call: "hold", Addr: addr})
	return err
}

// HoldInDoubt is Hold, but hides addr if no neighbor answers. A later call of either puts it back on the interface,
// unless another machine has it by then. An agent of 0.3.0 hides nothing.
func (c *Client) HoldInDoubt(ctx context.Context, addr netip.Addr) error {
	_, err := c.call(ctx, request{Call: "hold", Addr: addr, InDoubt: true})
	return err
}

// Announce repeats the announcement of addr, which must be held.
func (c *Client) Announce(ctx context.Context, addr netip.Addr) error {
	_, err := c.call(ctx, request{Call: "announce", Addr: addr})
	return err
}

// Wake has the agent reset the connections that clients had to addr and port at another machine. addr must be held.
// Wake does not wait until that is done.
func (c *Client) Wake(ctx context.Context, addr netip.Addr, port uint16, clients []netip.AddrPort) error {
	_, err := c.call(ctx, request{Call: "wake", Addr: addr, Port: port, Clients: clients})
	return err
}

// WakeOnce is one round of Wake, for up to 10,000 clients. It returns those that no longer had their connection, and
// those that had it and were sent a reset. again says that they have had a round before. It fails until the hook has
// succeeded, and with errors.ErrUnsupported at an agent of 0.3.0.
func (c *Client) WakeOnce(ctx context.Context, addr netip.Addr, clients []topology.FloatingClient, again bool) (gone, open []topology.FloatingClient, err error) {
	r, err := c.call(ctx, request{Call: "wake-once", Addr: addr, Round: clients, Again: again})
	if strings.Contains(r.Error, protocol.PhraseUnknownCall) {
		err = errors.ErrUnsupported
	}
	return r.Gone, r.Open, err
}

// Release removes addr, if it is held. It does not wait for the hook.
func (c *Client) Release(ctx context.Context, addr netip.Addr) error {
	_, err := c.call(ctx, request{Call: "release", Addr: addr})
	return err
}

func (c *Client) call(ctx context.Context, req request) (r reply, _ error) {
	if err := c.exchange(ctx, req, &r); err != nil {
		if op, is := errors.AsType[*net.OpError](err); is {
			err = op.Err // the socket's name means nothing to the operator
		}
		return reply{}, fmt.Errorf("the address agent does not answer (%w): see the log of holdfast serve, or restart it", cmp.Or(ctx.Err(), err))
	}
	if r.Error != "" {
		return r, errors.New(r.Error)
	}
	return r, nil
}

func (c *Client) exchange(ctx context.Context, req request, r *reply) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", c.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if err := checkPeer(conn); err != nil {
		return err
	}
	if err := json.NewEncoder(conn).Encode(req); err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(r)
}

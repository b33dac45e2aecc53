package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// controlOffset is the default distance from the data port to the control port.
const controlOffset = 10000

// connect makes the connection, finds out what kind of server answers, and reports it.
func (p *Probe) connect(ctx context.Context) error {
	p.tuningInUse = *p.tuning.Load()
	if p.control != "" && p.connectControl(ctx, p.control) == nil {
		return nil
	}
	p.control = "" // the node may have restarted with a different control port
	hello, err := p.connectData(ctx)
	switch {
	case err != nil && errors.Is(err, context.DeadlineExceeded):
		// The data port may be blocked by a long script. Try the default control port.
		if addr := p.controlAt(defaultControlPort(p.opt.Addr)); addr != "" && p.connectControl(ctx, addr) == nil {
			return nil
		}
		return err
	case err != nil:
		return err
	case hello == nil:
		p.runID, p.native, p.hello = "", false, protocol.HelloReply{}
		p.report(Report{Kind: Connected, AuthRejected: p.authRejected})
		return nil
	}
	p.conn.Close()
	return p.connectControl(ctx, p.controlAt(hello.ControlPort))
}

// connectControl connects to a node's control port, and sends a Connected report with the node's HELLO
// reply.
func (p *Probe) connectControl(ctx context.Context, addr string) error {
	conn, hello, err := p.dial(ctx, addr)
	if err != nil {
		return err
	}
	if hello == nil {
		conn.Close()
		return errors.New("probe: expected a Holdfast node, but a plain Redis listens at the control port " + addr)
	}
	p.conn = conn
	if hello.Can(protocol.CapProgress) {
		if err := p.declare(ctx); err != nil {
			conn.Close()
			return err
		}
	}
	p.native, p.control, p.runID = true, addr, hello.RunID
	p.hello = *hello
	if !conn.SameHost() {
		hello.Process = "" // drop the identity of the node's process, because it cannot be monitored from this machine
	}
	p.report(Report{Kind: Connected, Hello: hello, Control: addr, IP: p.resolved()})
	return nil
}

// declare tells the node this sentinel's capabilities and down-after-milliseconds. The node then also says which address
// it announces.
func (p *Probe) declare(ctx context.Context) error {
	v, refused, broken := p.do(ctx, append(protocol.DeclareArgs(), protocol.DownAfterArg(p.tuningInUse.DownAfter)))
	if refused != nil || broken != nil {
		return broken
	}
	hello, err := protocol.ParseHelloReply(v)
	if err == nil && p.resolved() != "" && p.tuningInUse.Roster.isNeighbor(p.opt.Addr, hello) {
		return fmt.Errorf("%s %w, %s, and is not used: if this persists, correct its DNS record, or forget it with SENTINEL RESET", p.opt.Addr, ErrMisdirected, hello.Announced)
	}
	return err
}

func (p *Probe) connectData(ctx context.Context) (*protocol.HelloReply, error) {
	conn, hello, err := p.dial(ctx, p.opt.Addr)
	if err != nil {
		return nil, err
	}
	p.conn = conn
	return hello, nil
}

// dial connects, logs in and sends HELLO. The answer is nil for a plain Redis. The connection and the requests have
// a timeout each, because together they take four round trips.
func (p *Probe) dial(ctx context.Context, addr string) (*client.Conn, *protocol.HelloReply, error) {
	connecting, cancel := context.WithTimeout(ctx, p.tuningInUse.Timeout)
	defer cancel()
	conn, err := client.Dial(connecting, addr, p.opt.Client)
	if err != nil {
		return nil, nil, err
	}
	asking, cancel := context.WithTimeout(ctx, p.tuningInUse.Timeout)
	defer cancel()
	hello, err := p.askHello(asking, conn)
	if err == nil && hello != nil {
		err = hello.CheckGroup(p.opt.Addr, p.tuningInUse.Group)
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, hello, nil
}

// Call opens a temporary connection to a node's control port and returns its HOLDFAST HELLO reply,
// which identifies the node.
func Call(ctx context.Context, control string, t Tuning, o client.Options) (*protocol.HelloReply, error) {
	t.Group = "" // accept a node of any group; the caller checks the group ID
	p := &Probe{opt: Options{Client: o}, tuningInUse: t}
	conn, hello, err := p.dial(ctx, control)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if hello == nil {
		return nil, errors.New(cmp.Or(p.authRejected, "it does not speak the native protocol (the HOLDFAST commands): the server at that address is not a Holdfast node"))
	}
	return hello, nil
}

func (p *Probe) askHello(ctx context.Context, conn *client.Conn) (*protocol.HelloReply, error) {
	login, err := p.auth(ctx, conn)
	if err != nil {
		return nil, err
	}
	p.authRejected = ""
	v, err := conn.Do(ctx, protocol.HelloArgs(false, false)...)
	switch {
	case err == nil:
		h, err := protocol.ParseHelloReply(v)
		return &h, err
	case conn.Broken() != nil:
		return nil, err
	}
	// Any error reply shows that the server is alive. A node that rejects the login is monitored like plain
	// Redis, and its PINGs fail with NOAUTH.
	if code, _, _ := strings.Cut(v.Text, " "); code == "NOAUTH" || code == "NOPERM" {
		p.authRejected = cmp.Or(login, v.Text)
	}
	return nil, nil
}

// auth sends AUTH, trying the fallback credentials if necessary. As in Redis Sentinel, an error reply
// does not fail the connection; its text is returned as the first result. A node without a password
// rejects AUTH but must not appear down, and a node with a different password replies NOAUTH to the
// next request anyway.
func (p *Probe) auth(ctx context.Context, conn *client.Conn) (refusal string, broken error) {
	t := &p.tuningInUse
	refusal, broken = Login{t.User, t.Password}.send(ctx, conn)
	if broken == nil && t.Fallback.Password != "" && (refusal != "" || t.Password == "") {
		return t.Fallback.send(ctx, conn)
	}
	return refusal, broken
}

func (l Login) send(ctx context.Context, conn *client.Conn) (refusal string, broken error) {
	v, err := conn.LogIn(ctx, l.User, l.Password)
	if err != nil && conn.Broken() != nil {
		return "", err
	}
	if v.Err() != nil {
		refusal = v.Text
	}
	return refusal, nil
}

func (p *Probe) controlAt(port int) string {
	host, _, err := net.SplitHostPort(p.opt.Addr)
	if err != nil || port <= 0 || port > 65535 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func defaultControlPort(addr string) int {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return 0
	}
	n, _ := strconv.Atoi(port)
	return n + controlOffset
}

// do sends one request. An error reply does not count as a failure of the connection.
func (p *Probe) do(ctx context.Context, args []string) (v resp.Value, refused, broken error) {
	ctx, cancel := context.WithTimeout(ctx, p.tuningInUse.Timeout)
	defer cancel()
	v, err := p.conn.Do(ctx, args...)
	if p.conn.Broken() != nil {
		return v, nil, err
	}
	return v, err, nil
}

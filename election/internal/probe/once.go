package probe

import (
	"context"
	"fmt"

	"holdfast/backend/protocol"
)

// SendOnce sends one request to a node over a temporary connection. It fails if the node lacks the
// capability. opt.Sink is not used.
func SendOnce(ctx context.Context, opt Options, capability string, r protocol.Request) error {
	opt.Sink = func(Report) {}
	p := New(opt)
	if err := p.connect(ctx); err != nil {
		return err
	}
	defer p.conn.Close()
	switch {
	case p.authRejected != "":
		return fmt.Errorf("probe: the node refuses the login: %s", p.authRejected)
	case !p.hello.Can(capability):
		return fmt.Errorf("probe: the node does not support HOLDFAST %s", r.Command)
	}
	_, err := p.conn.Do(ctx, r.Args(p.hello)...)
	return err
}

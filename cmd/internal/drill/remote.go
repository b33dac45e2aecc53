package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

// Remote describes a group whose processes a drill cannot signal, because they run in other containers.
type Remote struct {
	Group     string
	Sentinels []string
	Endpoint  string
}

// state lists no nodes, because the sentinels know them.
func (r *Remote) state() *up.State {
	s := &up.State{Proxies: []up.Process{{Addr: r.Endpoint}}}
	for _, addr := range r.Sentinels {
		s.Sentinels = append(s.Sentinels, up.Process{Addr: addr})
	}
	return s
}

// remoteForm returns the form of a fault that needs no signal.
func remoteForm(f *Fault) (*Fault, error) {
	switch f.Name {
	case "switchover":
		return f, nil
	case "kill-master":
		return &Fault{Name: f.Name, strike: shutDownMaster}, nil
	}
	return nil, fmt.Errorf("%s needs a signal, which a drill cannot send to another container: choose kill-master or switchover", f.Name)
}

// shutDownMaster makes the master exit without handing over its role, which the sentinels treat as a crash.
func shutDownMaster(ctx context.Context, g *group) (*strike, error) {
	topo, err := g.topology(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := view.Dial(ctx, topo.Master.Addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_, err = conn.Do(ctx, "SHUTDOWN", "NOW", "NOSAVE")
	if closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET); !closed { // a node that exits sends no reply
		return nil, fmt.Errorf("the master %s does not shut down: %w", topo.Master.Addr, err)
	}
	return &strike{target: topo.Master.Addr, serving: g.servesPast(topo.Epoch), undo: func() {}}, nil
}

package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"holdfast/backend"
	"holdfast/backend/netio"
	"holdfast/cmd/internal/reload"
	"holdfast/conf"
)

func nodeCommand() *cobra.Command {
	cmd := componentCommand("node", "Run a node: a replicated, Redis-compatible store",
		`Node keeps the data in memory and speaks RESP2 and RESP3. It runs either as a
standalone server or in a group, where the sentinels assign its role.`,
		func(settings *conf.Settings[conf.NodeConfig], log *slog.Logger) (component, error) {
			n, err := backend.New(settings, log)
			if err != nil {
				return nil, err
			}
			if settings.Config().AdaptiveScheduling {
				n.Scheduler = netio.NewScheduler(log)
			}
			p := new(nodeComponent)
			p.current.Store(n)
			return p, nil
		})
	asNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if slices.Contains(args, "--sentinel") { // like redis-server --sentinel
			return sentinelCommand().RunE(cmd, args)
		}
		return asNode(cmd, args)
	}
	return cmd
}

// nodeComponent runs a node. If the node has to discard its in-memory data, nodeComponent replaces it with a
// new one in the same process.
type nodeComponent struct {
	current atomic.Pointer[backend.Node]

	mu    sync.Mutex // held while replacing current or forwarding a signal
	ended bool       // a signal has arrived, so the node must not be replaced
}

func (p *nodeComponent) Run(ctx context.Context) error {
	for {
		n := p.current.Load()
		if err := n.Run(ctx); !errors.Is(err, backend.ErrStartAnew) {
			return err
		}
		if restarted, err := p.next(n); !restarted || err != nil {
			return err
		}
	}
}

func (p *nodeComponent) next(n *backend.Node) (restarted bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return false, nil
	}
	next, err := n.Anew()
	if err != nil {
		return false, err
	}
	p.current.Store(next)
	return true, nil
}

// OnReady registers f to be called when the node, or any replacement of it, starts serving.
func (p *nodeComponent) OnReady(f func()) { p.current.Load().OnReady(f) }

// Letter returns the current node's role letter for log lines.
func (p *nodeComponent) Letter() byte { return p.current.Load().Letter() }

// Reload makes the current node read its files again, and returns the outcome.
func (p *nodeComponent) Reload() error {
	n := p.current.Load()
	if err := backend.Reload(n); err != nil {
		return err
	}
	return reload.Overridden(backend.Overridden(n)).After(reload.Succeeded(backend.Unapplied(n)))
}

// Unapplied returns what the last Reload has left.
func (p *nodeComponent) Unapplied() (restart, notes []string) {
	return backend.Unapplied(p.current.Load())
}

// Signal forwards sig to the current node.
func (p *nodeComponent) Signal(sig os.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	p.current.Load().Signal(sig)
}

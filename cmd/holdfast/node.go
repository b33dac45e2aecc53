package main

import (
	"errors"
	"log/slog"
	"slices"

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
			return nodeComponent{n}, nil
		})
	asNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if slices.Contains(args, "--sentinel") { // like redis-server --sentinel
			return sentinelCommand().RunE(cmd, args)
		}
		launch := recordLaunch()
		if err := asNode(cmd, args); !errors.Is(err, backend.ErrRestart) {
			return err
		}
		if cmd.Context().Err() != nil { // a signal has asked the node to stop, which it could not do while it was stuck
			return nil
		}
		if file, _ := conf.SplitFlags(args); file == conf.Stdin {
			return errors.New("the node cannot restart by itself, because it cannot read standard input again: start it again")
		}
		return launch.repeat()
	}
	return cmd
}

// nodeComponent is a node that can be reloaded.
type nodeComponent struct{ *backend.Node }

// Reload makes the node read its files again, and returns the outcome.
func (p nodeComponent) Reload() error {
	if err := backend.Reload(p.Node); err != nil {
		return err
	}
	return reload.Overridden(backend.Overridden(p.Node)).After(reload.Succeeded(backend.Unapplied(p.Node)))
}

// Unapplied returns what the last Reload has left.
func (p nodeComponent) Unapplied() (restart, notes []string) { return backend.Unapplied(p.Node) }

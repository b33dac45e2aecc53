package main

import (
	"log/slog"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"holdfast/conf"
	"holdfast/election"
)

// sentinelComponent adapts a sentinel to the component interface. Its log lines carry the role letter
// X, as Redis Sentinel's do.
type sentinelComponent struct{ *election.Sentinel }

func (sentinelComponent) Letter() byte { return 'X' }

func sentinelCommand() *cobra.Command {
	return componentCommand("sentinel", "Run a sentinel: it monitors the nodes and performs failovers",
		`Sentinel monitors the nodes of its groups and agrees with the other sentinels on which
nodes are down and which becomes the master. It implements the Redis Sentinel API.`,
		func(settings *conf.Settings[conf.SentinelConfig], log *slog.Logger) (component, error) {
			if os.Getenv("GOMAXPROCS") == "" {
				runtime.GOMAXPROCS(1) // a sentinel is mostly idle, and a single thread causes fewer wake-ups
			}
			s, err := election.New(settings, log)
			return sentinelComponent{s}, err
		})
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/reload"
)

func reloadCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reload PID",
		Short: "Reload a node, sentinel, proxy or holdfast serve, and wait for the outcome",
		Long: `Reload has the effect of SIGHUP: a node or sentinel reads its files again, and a
proxy hands its clients to a new process. If that fails, the component continues as
before, and this command prints the reason and exits with status 1. Otherwise it
prints the changes that are not applied, such as those that need a restart, and exits
with status 0. If a command overrides the edit of a user, all else is applied, and it
prints the command that applies that edit and exits with status 1. It also exits with
status 1 if the group ignores such an edit, or a restarted node cannot tell that yet.

Run it on the component's machine or in its container, as root or as its user.`,
		Args: oneArgument("process id"),
	}
	timeout := cmd.Flags().Duration("timeout", 15*time.Minute, "how long to wait for the outcome")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		pid, err := strconv.Atoi(args[0])
		if err != nil || pid <= 0 {
			return seeHelp(cmd, fmt.Errorf("%q is not a process id", args[0]))
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		confirmed, err := reload.Ask(ctx, pid)
		if _, is := errors.AsType[reload.Overridden](err); is {
			return fmt.Errorf("process %d has reloaded, but an edit is not in force:\n%w", pid, err)
		}
		if note, is := errors.AsType[reload.Note](err); is {
			fmt.Fprintln(cmd.ErrOrStderr(), note)
			return nil
		}
		if err != nil {
			return fmt.Errorf("reloading process %d: %w", pid, err)
		}
		if !confirmed {
			fmt.Fprintf(cmd.ErrOrStderr(), "Sent SIGHUP. Process %d does not report the outcome: see its log.\n", pid)
		}
		return nil
	}
	return cmd
}

// reloader is a component that reloads by reading its files again.
type reloader interface {
	Reload() error
	Unapplied() (restart, notes []string)
}

// relayReloads serves reload requests until stop is called. It calls reloaded before it answers one.
func relayReloads(r reloader, log *slog.Logger, reloaded func()) (stop func()) {
	requests, stop := reload.Listen(log)
	go func() {
		for answer := range requests {
			err := r.Reload()
			reloaded()
			answer(cmp.Or(err, reload.Succeeded(r.Unapplied())))
		}
	}()
	return stop
}

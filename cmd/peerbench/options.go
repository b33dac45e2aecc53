package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"
)

// options holds the flags that several commands share. A command has --holdfast, and the flags of the fields
// to which it gives a default.
type options struct {
	holdfast, server                          string
	rounds, requests, deep, conns, size, keys int
	depths                                    []int

	built string // temporary directory of the holdfast executable, if peerbench built it
}

// command returns a command that checks o, and then calls run to print a report.
func (o *options) command(use, short string, run func(context.Context, io.Writer) error) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true}
	f := cmd.Flags()
	f.StringVar(&o.holdfast, "holdfast", "", "the holdfast program (default: built from this module)")
	if o.server != "" {
		f.StringVar(&o.server, "server", o.server, "the server's program; it must accept redis-server's flags")
	}
	if o.depths != nil {
		f.IntSliceVar(&o.depths, "depth", o.depths, "pipeline depths")
	}
	var tooLow []func() error
	number := func(field *int, least int, name, usage string) {
		if *field == 0 {
			return
		}
		f.IntVar(field, name, *field, usage)
		tooLow = append(tooLow, func() error { return atLeast(least, name, *field) })
	}
	number(&o.rounds, 1, "rounds", "rounds; every system runs once in each")
	number(&o.requests, 1, "requests", "requests of one measurement")
	number(&o.deep, 1, "deep-requests", "replaces --requests at a depth above 1")
	number(&o.conns, 1, "conns", "connections")
	number(&o.size, 0, "size", "bytes of a string value")
	number(&o.keys, 0, "keys", "string keys that are written first")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		err := atLeast(1, "depth", o.depths...)
		for _, check := range tooLow {
			err = errors.Join(err, check())
		}
		if err != nil {
			return err
		}
		defer o.close()
		return run(cmd.Context(), cmd.OutOrStdout())
	}
	return cmd
}

func atLeast(least int, flag string, values ...int) error {
	if len(values) > 0 && slices.Min(values) < least {
		return fmt.Errorf("--%s must be at least %d", flag, least)
	}
	return nil
}

func (o *options) requestsAt(depth int) int {
	if depth > 1 {
		return o.deep
	}
	return o.requests
}

// need returns an error if one of the programs is missing. For "holdfast" it sets o.holdfast, and builds the
// program from this module unless the user has named one, so that the working tree is measured.
func (o *options) need(ctx context.Context, programs ...string) (err error) {
	for _, program := range programs {
		if program == "holdfast" {
			if o.holdfast == "" {
				err = o.build(ctx)
			}
			program = o.holdfast
		}
		if err == nil && program != "" {
			_, err = exec.LookPath(program)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *options) build(ctx context.Context) (err error) {
	o.close()
	if o.built, err = os.MkdirTemp("", "peerbench-bin-"); err != nil {
		return err
	}
	path := filepath.Join(o.built, "holdfast")
	cmd := exec.CommandContext(ctx, "go", "build", "-o", path, "holdfast/cmd/holdfast")
	cmd.Env = append(cmd.Environ(), "GOTMPDIR="+o.built) // an interrupted build leaves its files behind
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build holdfast/cmd/holdfast: %v\n%s", err, out)
	}
	o.holdfast = path
	return nil
}

func (o *options) close() { os.RemoveAll(o.built) }

// pair returns a server alone and a node alone, at the indexes peerSide and holdfastSide.
func (o *options) pair(ctx context.Context) ([]contender, error) {
	server := cmp.Or(o.server, "redis-server")
	err := o.need(ctx, server, "holdfast")
	return []contender{
		peerSide:     {filepath.Base(server) + " alone", server, "no", (*deployment).serverAlone},
		holdfastSide: {"holdfast node alone", o.holdfast, "no", (*deployment).nodeAlone},
	}, err
}

// machine describes the machine on which the measurements run.
func machine() string {
	cores := fmt.Sprintf("%d cores", runtime.NumCPU())
	if model, err := procField("/proc/cpuinfo", "model name"); err == nil { // most ARM machines have none
		cores += " (" + model + ")"
	}
	return fmt.Sprintf("%s, %s/%s, %s", cores, runtime.GOOS, runtime.GOARCH, runtime.Version())
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"holdfast/backend/netio/systemd"
	"holdfast/cmd/internal/successor"
	"holdfast/conf"
)

// part is a node, a sentinel or a proxy: Run serves until ctx ends or the part cannot go on.
type part interface {
	Run(ctx context.Context) error
	OnReady(f func()) // has f called once the part serves; goes before Run
	Letter() byte     // what it is in Redis's log lines, at the moment
}

// assembler makes a part of its settings.
type assembler[C conf.Config] func(settings *conf.Settings[C], log *slog.Logger) (part, error)

// partCommand is the subcommand of a part. Its flags are directives, which package conf reads.
func partCommand[C conf.Config](name, short, long string, assemble assembler[C]) *cobra.Command {
	return &cobra.Command{
		Use:   name + " [FILE] [--KEY VALUE …]",
		Short: short,
		Long: long + `

A FILE whose name ends in .toml is read as TOML, any other in Redis's syntax; - reads
standard input. Every directive is also a flag, followed by its value. Flags override
the file.`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     completeDirectives(name),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && (args[0] == "-v" || args[0] == "--version") {
				fmt.Fprintln(cmd.OutOrStdout(), redisVersionLine())
				return nil
			}
			if wantsHelp(args) {
				defer printDirectives(cmd.OutOrStdout(), name)
				return cmd.Help()
			}
			return runPart(cmd.Context(), args, assemble)
		},
	}
}

// partOf is the part that a subcommand runs.
var partOf = map[string]conf.Part{"node": conf.Node, "sentinel": conf.Sentinel, "proxy": conf.Proxy}

// directivesOf lists the directives of a subcommand's part, without those that are accepted and have
// no effect.
func directivesOf(name string) []*conf.Directive {
	return slices.DeleteFunc(conf.Directives(partOf[name]), func(d *conf.Directive) bool { return d.Inert != "" || d.Has(conf.Hidden) })
}

// flagOf is the flag that sets a directive; group is the monitored group that it may be about.
func flagOf(d *conf.Directive, group string) string {
	return "--" + strings.Replace(d.Name, "monitor.", "monitor."+group+".", 1)
}

// printDirectives lists the directives of a part.
func printDirectives(w io.Writer, name string) {
	fmt.Fprintln(w, "\nDirectives, with their defaults:")
	for _, d := range directivesOf(name) {
		fmt.Fprintf(w, "  %s %q\n      %s\n", flagOf(d, "NAME"), d.Default, d.Doc)
	}
}

// runPart loads the configuration, and makes and runs the part.
func runPart[C conf.Config](ctx context.Context, args []string, assemble assembler[C]) error {
	file, flags := conf.SplitFlags(args)
	settings, err := conf.Load[C](file, flags)
	if err != nil {
		return err
	}
	cfg := common(settings)
	if cfg.Daemonize && !systemd.Supervises(cfg.Supervised) && !successor.Started() && !isDaemon() {
		if file == "-" {
			return errors.New("daemonize needs a configuration file: the background process cannot read standard input again")
		}
		return daemonize()
	}
	settings, notes, err := prepare(settings, file, flags)
	if err != nil {
		return err
	}
	cfg = common(settings)
	var running atomic.Pointer[part]
	log, closer, err := openLog(cfg, letterOf(&running), func() string { return common(settings).LogLevel })
	if err != nil {
		return err
	}
	defer closer.Close()
	slog.SetDefault(log)
	removePid, err := writePid(cfg.PidFile)
	if err != nil {
		log.Warn("Failed to write PID file: " + err.Error())
	}
	defer removePid()
	for _, note := range notes {
		log.Warn(note)
	}
	p, err := assemble(settings, log)
	if err != nil {
		log.Error(err.Error()) // a part in the background has nobody who reads its stderr
		return err
	}
	running.Store(&p)
	return serve(ctx, p, cfg.Supervised, log)
}

// serve runs p. It also logs how p ended, since that is where an operator looks.
func serve(ctx context.Context, p part, supervised string, log *slog.Logger) error {
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // the first one until the part listens to it
	defer noteCrashes(log)()
	if s, ok := p.(signalled); ok {
		defer relaySignals(s)()
		if ctx.Err() != nil { // the signal came before the relay, and nobody may be left to repeat it
			return nil
		}
		ctx = context.WithoutCancel(ctx)
	}
	if r, ok := p.(rereader); ok {
		defer relayHangups(r)()
	}
	stopping := supervise(p, supervised, log)
	defer stopping()
	defer context.AfterFunc(ctx, stopping)() // not for a node: it may refuse a signal, and systemd would then kill it
	err := p.Run(ctx)
	if err != nil {
		log.Error(err.Error())
	} else {
		log.Warn("Holdfast is now ready to exit, bye bye...")
	}
	return err
}

// signalled is a part that decides by itself what a signal to end means.
type signalled interface{ Signal(os.Signal) }

// relaySignals passes signals on until stop is called.
func relaySignals(s signalled) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		for sig := range signals {
			s.Signal(sig)
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

// rereader is a part that reads its file again on SIGHUP.
type rereader interface{ Reread() }

// relayHangups has a part read its file again at each SIGHUP, until stop is called.
func relayHangups(r rereader) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	go func() {
		for range signals {
			r.Reread()
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

// letterOf is the letter of the part once there is one, C before.
func letterOf(running *atomic.Pointer[part]) func() byte {
	return func() byte {
		if p := running.Load(); p != nil {
			return (*p).Letter()
		}
		return 'C'
	}
}

// common are the settings that all parts share, as they are now.
func common[C conf.Config](s *conf.Settings[C]) *conf.Common {
	switch c := any(s.Config()).(type) {
	case *conf.NodeConfig:
		return &c.Common
	case *conf.SentinelConfig:
		return &c.Common
	case *conf.ProxyConfig:
		return &c.Common
	}
	panic("a configuration of no part")
}

// writePid writes the process id, and returns a function that removes the file.
func writePid(file string) (remove func(), err error) {
	if file == "" || successor.Started() { // its parent has written it
		return func() {}, nil
	}
	if err := os.WriteFile(file, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return func() {}, err
	}
	return func() { os.Remove(file) }, nil
}

// daemonMark is set in the environment of a process that runs in the background already. It is
// no flag, because CONFIG REWRITE writes flags into the file.
const daemonMark = "HOLDFAST_DAEMON"

// isDaemon reports whether this process was started by daemonize. Only the first call returns
// true, so that no process that this one starts takes itself for it.
func isDaemon() bool {
	defer os.Unsetenv(daemonMark)
	return os.Getenv(daemonMark) != ""
}

// daemonize starts this program once more in a session of its own, without a
// terminal, and ends this process.
func daemonize() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, os.Args[1:]...)
	cmd.Env = append(os.Environ(), daemonMark+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	return cmd.Process.Release()
}

package up

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// logName is the name of the log file in a component's directory.
const logName = "log"

// running is one component and its current process.
type running struct {
	Part
	*supervise.Service
	super *Supervisor
}

func newRunning(p Part, s *Supervisor) *running {
	return &running{Part: p, Service: supervise.NewService(p.Name, p.Kind, s.out), super: s}
}

// start starts the component with its output appended to its log. The component writes the file directly, so
// it never blocks on the supervisor or loses output when the supervisor dies.
func (r *running) start() error {
	if _, err := conf.PrepareDir(r.Dir); err != nil {
		return err
	}
	log, err := os.OpenFile(r.logFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	args, secrets := r.command()
	cmd := exec.Command(r.super.program, slices.Concat(args, controlPort(&r.Part))...)
	if r.Kind == conf.Sentinel {
		secrets = slices.Concat(r.super.opts.users.Env, secrets)
	}
	cmd.Env = append(os.Environ(), secrets...)
	cmd.Env = append(cmd.Env, conf.Variable("password-file")+"=") // it would override a password among the secrets
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Stdin = r.super.componentsLock
	return r.Start(cmd)
}

func (r *running) logFile() string { return filepath.Join(r.Dir, logName) }

// keepRunning restarts the component whenever it exits and keeps up.json current, until ctx is done.
func (r *running) keepRunning(ctx context.Context) {
	r.KeepRunning(ctx, supervise.Restart{After: r.super.opts.RestartAfter, Exited: r.super.changed, Start: func() error {
		defer r.super.changed()
		return r.start()
	}})
}

func (r *running) stop() { r.Stop(stopWait) }

// logTail returns the last lines of the component's log, to show why it exited.
func (r *running) logTail() string {
	b, err := os.ReadFile(r.logFile())
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(b)), "\n")
	return "  " + strings.Join(all[max(0, len(all)-10):], "\n  ")
}

package supervise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"sync/atomic"
	"time"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/journal"
	"holdfast/cmd/internal/poll"
	"holdfast/conf"
)

const (
	// SaveWait is the time limit for a node to save its data and exit.
	SaveWait = 30 * time.Minute
	// saveNotice is how long a node may take to exit before the user is told why.
	saveNotice = 10 * time.Second
	// steadyAfter is how long a process must have run for its exit not to count as a failed start.
	steadyAfter = 3 * time.Second
)

// Service is one component and its current process. Its methods are safe for concurrent use.
type Service struct {
	name    string
	kind    conf.Part
	out     io.Writer
	process atomic.Pointer[child.Process]
}

// NewService returns a service that has no process yet. It writes messages for the user to out.
func NewService(name string, kind conf.Part, out io.Writer) *Service {
	return &Service{name: name, kind: kind, out: out}
}

// Start starts cmd as the service's process.
func (s *Service) Start(cmd *exec.Cmd) error { return s.StartWith(child.Inheriting, cmd) }

// StartWith is Start with the privileges that spawner gives.
func (s *Service) StartWith(spawner *child.Spawner, cmd *exec.Cmd) error {
	var slack time.Duration
	if s.kind == conf.Sentinel { // a sentinel is not latency sensitive, so its timers may fire slightly late
		slack = time.Millisecond
	}
	p, err := spawner.StartService(cmd, slack)
	if err != nil {
		return fmt.Errorf("starting %s: %w", s.name, err)
	}
	s.process.Store(p)
	return nil
}

// Current returns the latest process, which may have exited, or nil before the first start.
func (s *Service) Current() *child.Process { return s.process.Load() }

// PID returns the process id, or 0 if the component does not run.
func (s *Service) PID() int {
	if p := s.Current(); p != nil && p.Running() {
		return p.PID
	}
	return 0
}

// ExitDamaged is the exit status of a sentinel or proxy with a damaged file that it cannot repair. Neither KeepRunning nor
// the systemd units restart it. Status 3 would tell a supervisor that the machine was removed.
const ExitDamaged = 4

// Restart tells KeepRunning what to do when the process exits.
type Restart struct {
	After  time.Duration // delay before the next start; 0: never start again
	Urgent bool          // a process that has run for a while is restarted without delay
	Exited func()        // called after each exit; it may cancel the context to prevent the restart
	Start  func() error  // starts the next process through Service.Start
}

// KeepRunning starts the component again whenever it has exited, until ctx is done. The service must
// have been started.
func (s *Service) KeepRunning(ctx context.Context, r Restart) {
	for {
		p, since := s.Current(), time.Now()
		select {
		case <-ctx.Done():
			return
		case <-p.Done():
		}
		if r.Exited(); ctx.Err() != nil {
			return
		}
		if e, ok := errors.AsType[*exec.ExitError](p.Err()); r.After == 0 || ok && e.ExitCode() == ExitDamaged {
			s.say(slog.LevelError, "ended (%s); it is not started again", HowEnded(p))
			return
		}
		delay := r.After
		if r.Urgent && time.Since(since) > steadyAfter {
			delay = 0
		}
		s.say(slog.LevelError, "ended (%s); starting it again in %v", HowEnded(p), delay)
		if !poll.Sleep(ctx, delay) {
			return
		}
		if err := r.Start(); err != nil {
			s.say(slog.LevelError, "%v", err) // the next iteration finds the same exited process and retries the start
			continue
		}
		s.say(slog.LevelInfo, "started again, process %d", s.Current().PID)
	}
}

// HowEnded describes the exit status of a process that has exited.
func HowEnded(p *child.Process) string {
	if err := p.Err(); err != nil {
		return err.Error()
	}
	return "exit status 0"
}

// Stop asks the component to exit and waits until it has. It kills a sentinel or proxy after limit,
// and a node after SaveWait.
func (s *Service) Stop(limit time.Duration) {
	p := s.Current()
	if p == nil {
		return
	}
	if s.kind == conf.Node {
		limit = SaveWait
		notice := time.AfterFunc(saveNotice, func() { s.say(slog.LevelInfo, "still saving its data; see its log") })
		defer notice.Stop()
	}
	p.Stop(context.Background(), limit)
}

func (s *Service) say(level slog.Level, format string, args ...any) {
	fmt.Fprintf(journal.At(s.out, level), "%s: %s\n", s.name, fmt.Sprintf(format, args...))
}

package up

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

const (
	readyWait = time.Minute      // time limit for the proxies to serve, not counting the time in which nodes load data
	stopWait  = 10 * time.Second // time limit for a sentinel or a proxy to exit
	diesWait  = 5 * time.Second  // time limit for the kernel to free the ports of the previous group
)

// Supervisor runs one group.
type Supervisor struct {
	opts    Options
	program string    // path of the holdfast program
	out     io.Writer // receives the messages for the user
	plan    []Part
	parts   []*running

	componentsLock *os.File // the lock file that every component inherits; set before the first one starts

	mu    sync.Mutex // guards the fields below and up.json
	ready bool       // up.json exists and is kept current
}

// New returns a supervisor for the group that o describes, without starting it. The program argument
// is the path of the holdfast executable. Messages for the user are written to out.
func New(o Options, program string, out io.Writer) (*Supervisor, error) {
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	o.Dir = dir
	plan, err := Plan(o)
	if err != nil {
		return nil, err
	}
	s := &Supervisor{opts: o, plan: plan, program: program, out: &lines{out: out}}
	for _, part := range plan {
		s.parts = append(s.parts, newRunning(part, s))
	}
	return s, nil
}

// Run starts the group, and returns when ctx is done and every component has exited. If the group
// cannot start, Run stops all components and returns the reason.
func (s *Supervisor) Run(ctx context.Context) error {
	dirLock, err := supervise.LockDir(ctx, s.opts.Dir)
	if err != nil {
		return err
	}
	defer s.stop()
	defer dirLock.Close() // unlock before the deferred s.stop runs, so that a new `holdfast up` waits for the components to exit instead of failing
	defer s.withdraw()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return err
	}
	if err := s.awaitReady(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // a stop was requested before the group was ready, which is not an error
		}
		return err
	}
	news := s.newTailer()
	if err := s.announce(); err != nil {
		return err
	}
	var watch sync.WaitGroup
	for _, r := range s.parts {
		watch.Go(func() { r.keepRunning(ctx) })
	}
	watch.Go(func() { s.tail(ctx, news) })
	watch.Wait()
	return nil
}

// prepare removes the state file of a group that was killed, and waits until the components of the
// previous group have exited and the ports are free.
func (s *Supervisor) prepare(ctx context.Context) (err error) {
	if err := checkOwner(s.opts.Dir); err != nil {
		return err
	}
	var portWait time.Duration
	if wasKilled(s.opts.Dir) {
		portWait = diesWait
	}
	if err := removeState(s.opts.Dir); err != nil {
		return err
	}
	var waited bool
	if s.componentsLock, waited, err = supervise.LockComponents(ctx, s.opts.Dir, s.out); err != nil {
		return err
	}
	if waited {
		portWait = diesWait
	}
	if err := listeners(s.plan, false).AwaitFree(ctx, portWait, s.out); err != nil {
		return err
	}
	return s.opts.checkLayout()
}

func (s *Supervisor) start() error {
	comments, _ := s.opts.groupPassword().Comments()
	for _, warning := range append(s.opts.warnings, comments) {
		if warning != "" {
			fmt.Fprintln(s.out, "warning:", warning)
		}
	}
	fmt.Fprintf(s.out, "starting %s, %s and %s in %s\n",
		counted(s.opts.Nodes, "node", "nodes"), counted(s.opts.Sentinels, "sentinel", "sentinels"), counted(s.opts.Proxies, "proxy", "proxies"), s.opts.Dir)
	for _, r := range s.parts {
		if err := r.start(); err != nil {
			return err
		}
	}
	return nil
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}

// announce writes the state file up.json and prints instructions for using the running group.
func (s *Supervisor) announce() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = true
	if err := writeFlags(s.opts.Dir, s.plan); err != nil {
		return err
	}
	if err := writeState(s.opts.Dir, snapshot(s.parts, s.opts.groupCA())); err != nil {
		return err
	}
	state := filepath.Join(s.opts.Dir, StateFile)
	var all bytes.Buffer // print everything in one write, so that a program that waits for the "ready" line also gets the other lines
	fmt.Fprintf(&all, "ready: one Redis endpoint at %s (%s)\n\n", local(s.opts.ProxyPort), state)
	call, dir := called(s.program), ""
	if s.opts.Dir != absolute(Defaults().Dir) {
		dir = " --dir " + s.opts.Dir
	}
	t := tabwriter.NewWriter(&all, 0, 0, 3, ' ', 0)
	fmt.Fprintf(t, "  redis-cli -p %d set abc hahahahah\twrite through the proxy\n", s.opts.ProxyPort)
	fmt.Fprintf(t, "  %s status%s\tshow roles and health\n", call, dir)
	fmt.Fprintf(t, "  %s drill kill-master%s\tkill -9 the master under load\n", call, dir)
	fmt.Fprintf(t, "  http://%s/\tstatus page; metrics are at /metrics\n", local(s.opts.AdminPort))
	t.Flush()
	if proxy, err := conf.New[conf.ProxyConfig](s.plan[s.opts.Nodes+s.opts.Sentinels].Args[1:]...); err == nil && s.opts.groupCA() != "" {
		fmt.Fprintln(&all, supervise.DescribeTLS("127.0.0.1", &proxy.Config().Common))
	}
	fmt.Fprintln(&all, "\nCtrl-C stops everything.")
	_, err := s.out.Write(all.Bytes())
	return err
}

// called returns the command by which the user invokes the program, as inferred from its path.
func called(program string) string {
	if StartedByGoRun(program) {
		return "go run ./cmd/holdfast"
	}
	return filepath.Base(program)
}

// StartedByGoRun reports whether the path program is in a build directory of `go run`.
func StartedByGoRun(program string) bool { return strings.Contains(program, "/go-build") }

func absolute(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir
}

// changed updates up.json after a component has exited or was restarted.
func (s *Supervisor) changed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready {
		return
	}
	if err := writeState(s.opts.Dir, snapshot(s.parts, s.opts.groupCA())); err != nil {
		fmt.Fprintf(s.out, "up: %v\n", err)
	}
}

// withdraw removes up.json.
func (s *Supervisor) withdraw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = false
	if err := removeState(s.opts.Dir); err != nil {
		fmt.Fprintf(s.out, "up: %v\n", err)
	}
}

// stop stops the proxies first, so that no more requests arrive, then the sentinels, so that they start no
// failover, and then the nodes.
func (s *Supervisor) stop() {
	defer s.componentsLock.Close()
	for _, kind := range []conf.Part{conf.Proxy, conf.Sentinel, conf.Node} {
		var group sync.WaitGroup
		for _, r := range s.parts {
			if r.Kind == kind {
				group.Go(r.stop)
			}
		}
		group.Wait()
	}
}

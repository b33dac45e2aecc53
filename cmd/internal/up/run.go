package up

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"holdfast/conf"
)

const (
	readyWait  = time.Minute      // for the endpoint to serve, not counting the time in which nodes load data
	stopWait   = 10 * time.Second // for a sentinel or a proxy to exit
	saveWait   = 30 * time.Minute // for a node to save its data and exit
	signalWait = time.Second      // for an up that has just got a signal to begin to stop
	diesWait   = 5 * time.Second  // for the kernel to free the ports of the previous group
)

// Supervisor runs one group.
type Supervisor struct {
	opts    Options
	program string    // path of the holdfast program
	out     io.Writer // what the user sees
	parts   []*running

	componentsLock *os.File // set before the first component starts

	mu    sync.Mutex // guards the fields below and up.json
	ready bool       // up.json exists and is kept current
}

// New plans a group that runs the given program. It writes to out for the user.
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
	s := &Supervisor{opts: o, program: program, out: &lines{out: out}}
	for _, part := range plan {
		s.parts = append(s.parts, newRunning(part, s))
	}
	return s, nil
}

// Run starts the group, and returns when ctx has ended and every part has. After an error,
// which says why the group could not start, no part runs.
func (s *Supervisor) Run(ctx context.Context) error {
	dirLock, err := s.lockDir(ctx)
	if err != nil {
		return err
	}
	defer s.stop()
	defer dirLock.Close() // before stop, so that the next up waits for the components and does not give up
	defer s.withdraw()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return err
	}
	if err := s.awaitReady(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // told to stop before it was ready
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

// lockDir creates the directory and makes sure that no other group runs in it.
func (s *Supervisor) lockDir(ctx context.Context) (*os.File, error) {
	if _, err := conf.PrepareDir(s.opts.Dir); err != nil {
		return nil, err
	}
	f, err := lock(ctx, filepath.Join(s.opts.Dir, supervisorLock), signalWait)
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("another group runs in %s; stop it or choose another --dir", s.opts.Dir)
	}
	return f, err
}

// prepare removes the state file of a group that was killed, and waits until the components of the
// previous group have exited and the ports are free.
func (s *Supervisor) prepare(ctx context.Context) (err error) {
	var portWait time.Duration
	if wasKilled(s.opts.Dir) {
		portWait = diesWait
	}
	if err := removeState(s.opts.Dir); err != nil {
		return err
	}
	name := filepath.Join(s.opts.Dir, componentsLock)
	if s.componentsLock, err = lock(ctx, name, 0); errors.Is(err, errLocked) {
		fmt.Fprintf(s.out, "waiting for the previous group in %s to save its data and exit\n", s.opts.Dir)
		s.componentsLock, err = lock(ctx, name, saveWait)
		portWait = diesWait
	}
	if err != nil {
		return fmt.Errorf("%w; the logs below %s show whether the previous group still runs", err, s.opts.Dir)
	}
	if err := awaitFree(ctx, s.plan(), portWait, s.out); err != nil {
		return err
	}
	return s.opts.checkLayout()
}

func (s *Supervisor) plan() []Part {
	var plan []Part
	for _, r := range s.parts {
		plan = append(plan, r.Part)
	}
	return plan
}

func (s *Supervisor) start() error {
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

// announce writes up.json and prints what to do next.
func (s *Supervisor) announce() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = true
	if err := writeState(s.opts.Dir, snapshot(s.parts)); err != nil {
		return err
	}
	state := filepath.Join(s.opts.Dir, StateFile)
	var all bytes.Buffer // in one piece: who has read that it is ready finds the rest, too
	fmt.Fprintf(&all, "ready: one Redis endpoint at %s (%s)\n\n", local(s.opts.ProxyPort), state)
	call, dir := called(s.program), ""
	if s.opts.Dir != absolute(Defaults().Dir) {
		dir = " --dir " + s.opts.Dir
	}
	t := tabwriter.NewWriter(&all, 0, 0, 3, ' ', 0)
	fmt.Fprintf(t, "  redis-cli -p %d set abc hahahahah\twrite through the proxy\n", s.opts.ProxyPort)
	fmt.Fprintf(t, "  %s status%s\twho is who\n", call, dir)
	fmt.Fprintf(t, "  %s drill kill-master%s\tkill -9 the master under load\n", call, dir)
	fmt.Fprintf(t, "  curl http://%s/metrics\tfigures of the proxy\n", local(s.opts.AdminPort))
	t.Flush()
	fmt.Fprintln(&all, "\nCtrl-C stops everything.")
	_, err := s.out.Write(all.Bytes())
	return err
}

// called is how the user calls the program, as far as its path shows.
func called(program string) string {
	if StartedByGoRun(program) {
		return "go run ./cmd/holdfast"
	}
	return filepath.Base(program)
}

// StartedByGoRun recognizes the place where `go run` puts a program.
func StartedByGoRun(program string) bool { return strings.Contains(program, "/go-build") }

func absolute(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir
}

// changed updates up.json after a part was started again.
func (s *Supervisor) changed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready {
		return
	}
	if err := writeState(s.opts.Dir, snapshot(s.parts)); err != nil {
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

// stop ends the proxies first, so that no more requests come, then the sentinels, so that
// nobody takes a stopping master for a failed one, and then the nodes.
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

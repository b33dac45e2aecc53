package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/load"
)

const (
	startWait = 30 * time.Second // time limit for a new process to answer
	stopWait  = 5 * time.Second  // time limit for a process to exit before it is killed
)

// stack holds the running processes of one benchmarked system.
type stack struct {
	programs map[string]string // maps each program's name to its path
	dir      string            // temporary directory for the processes' files; stop removes it
	port     int               // port of the process started last, which clients connect to
	procs    []*child.Process
	err      error // the first failure to write a file
}

func newStack(programs map[string]string) (*stack, error) {
	dir, err := os.MkdirTemp("", "peerbench-")
	if err != nil {
		return nil, err
	}
	return &stack{programs: programs, dir: dir}, nil
}

func (s *stack) addr() string { return loopback(s.port) }

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", itoa(port)) }

// lastPID returns the ID of the process that was started last.
func (s *stack) lastPID() int { return s.procs[len(s.procs)-1].PID }

// spawn picks a free port, starts the program with the arguments args(port), and waits until it
// answers a request on that port.
func (s *stack) spawn(program string, args func(port int) []string) error {
	port, err := freePorts(2) // twemproxy needs the next one for its statistics
	if err != nil {
		return err
	}
	return s.spawnAt(port, program, args(port))
}

// spawnAt is spawn for a port that the caller has chosen.
func (s *stack) spawnAt(port int, program string, argv []string) error {
	s.port = port
	if s.err != nil {
		return s.err
	}
	logFile := filepath.Join(s.dir, fmt.Sprintf("%d-%s.log", len(s.procs), program))
	log, err := os.Create(logFile)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(s.programs[program], argv...)
	cmd.Stdout, cmd.Stderr = log, log
	p, err := child.Start(cmd)
	if err != nil {
		return err
	}
	s.procs = append(s.procs, p)
	if err := s.awaitAnswer(p); err != nil {
		said, _ := os.ReadFile(logFile)
		return fmt.Errorf("%s %v: %w; output:\n%s", program, argv, err, said)
	}
	return nil
}

// awaitAnswer waits until process p answers a GET. PING would not do, because a proxy may answer PING
// before it has connected to its server.
func (s *stack) awaitAnswer(p *child.Process) error {
	for deadline := time.Now().Add(startWait); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if !p.Running() {
			return fmt.Errorf("the process exited: %v", p.Err())
		}
		// A new cluster node has no slots yet.
		if err := asks(s.addr()); err == nil || strings.Contains(err.Error(), "Hash slot not served") {
			return nil
		}
	}
	return errors.New("the process started, but gave no answer in time to a test GET")
}

func asks(addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	c, err := load.Dial(ctx, addr, load.Login{})
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Second))
	v, err := c.Do("GET", "peerbench")
	if err != nil {
		return err
	}
	return v.Err()
}

// cpu returns the CPU time that all processes have used so far.
func (s *stack) cpu() (time.Duration, error) {
	var sum time.Duration
	for _, p := range s.procs {
		used, err := child.CPU(p.PID)
		if err != nil {
			return 0, fmt.Errorf("cannot read the processor time of process %d: %w", p.PID, err)
		}
		sum += used
	}
	return sum, nil
}

// stop stops the processes in the reverse of their start order, so proxies before servers, and removes
// their files.
func (s *stack) stop() {
	for i := len(s.procs) - 1; i >= 0; i-- {
		s.procs[i].Stop(context.Background(), stopWait)
	}
	os.RemoveAll(s.dir)
}

func itoa(n int) string { return strconv.Itoa(n) }

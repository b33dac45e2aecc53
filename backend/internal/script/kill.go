package script

import (
	"sync"
	"sync/atomic"
	"time"
)

// Kind distinguishes scripts from functions.
type Kind uint8

// The kinds of Lua code that can run. AnyKind is a wildcard that makes Engine.Kill match both scripts
// and functions.
const (
	Script Kind = iota
	Function
	AnyKind
)

// Busy returns the error that other clients get while a script runs for longer than it should. It
// names the command that ends the script, which depends on the kind.
func (k Kind) Busy() string {
	return "BUSY Redis is busy running a script. You can only call " + k.KillCommand() + " or SHUTDOWN NOSAVE."
}

// KillCommand returns the command that terminates Lua code of kind k: SCRIPT KILL or FUNCTION KILL.
func (k Kind) KillCommand() string {
	if k == Function {
		return "FUNCTION KILL"
	}
	return "SCRIPT KILL"
}

// Running describes the running script or function.
type Running struct {
	Name    string // the script's SHA1 or the function's name
	Kind    Kind
	Command [][]byte // the whole request; valid while the script runs
	Started time.Time
}

// status is the part of a running script that other goroutines may use.
type status struct {
	mu         sync.Mutex
	running    bool
	what       Running
	wrote      bool
	fromMaster bool
	kill       atomic.Bool
	why        string // the error reply of a script that is killed
}

func (s *status) begin(r *run, req Request) {
	s.mu.Lock()
	s.running, s.wrote, s.fromMaster = true, false, req.FromMaster
	s.what = Running{Name: r.name, Kind: r.world.kind, Command: req.Args, Started: r.started}
	s.kill.Store(false)
	s.mu.Unlock()
}

func (s *status) end() {
	s.mu.Lock()
	s.running, s.what = false, Running{}
	s.kill.Store(false)
	s.mu.Unlock()
}

// mayWrite reports whether the script may run a write command and, if so, records that it has written.
// A killed script may not write, because a successful SCRIPT KILL guarantees that the script has
// written nothing.
func (s *status) mayWrite() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kill.Load() {
		return false
	}
	s.wrote = true
	return true
}

// ending returns the error with which the script must end, or "".
func (s *status) ending() string {
	if !s.kill.Load() {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.why
}

// Wrote reports whether the running script has run a write command. It is safe for concurrent use.
func (e *Engine) Wrote() bool {
	e.status.mu.Lock()
	defer e.status.mu.Unlock()
	return e.status.wrote
}

// Running describes the running script; ok is false if there is none. It is safe for concurrent
// use.
func (e *Engine) Running() (Running, bool) {
	e.status.mu.Lock()
	defer e.status.mu.Unlock()
	return e.status.what, e.status.running
}

// Kill terminates the running script if it is of kind k, for SCRIPT KILL and FUNCTION KILL. It returns
// an error reply, or "" on success. It is safe for concurrent use.
func (e *Engine) Kill(k Kind) string {
	s := &e.status
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.running:
		return "NOTBUSY No scripts in execution right now."
	case s.fromMaster:
		return "UNKILLABLE The busy script was sent by a master instance in the context of replication and cannot be killed."
	case s.wrote:
		return "UNKILLABLE Sorry the script already executed write commands against the dataset. " +
			"You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
	case k != AnyKind && k != s.what.Kind:
		return s.what.Kind.Busy()
	}
	s.why = "ERR " + killedText
	s.kill.Store(true)
	return ""
}

// End terminates the running script with the given error reply. The Host may call it during one of the script's
// commands, if the script has changed nothing.
func (e *Engine) End(text string) {
	s := &e.status
	s.mu.Lock()
	defer s.mu.Unlock()
	s.why = text
	s.kill.Store(true)
}

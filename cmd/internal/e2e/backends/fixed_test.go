package backends

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/testonly/sessions"
)

// pair is a plain master and its replica. It is the common part of fixed and watched.
type pair struct {
	e               *endpoint
	master, replica *redistest.Server
}

func startPair(e *endpoint) pair {
	var settings []string
	for _, directive := range plainSettings() {
		settings = append(settings, strings.Join(directive, " "))
	}
	p := pair{e: e, master: startServer(e, settings)}
	p.replica = startServer(e, append(settings, "replicaof "+p.master.Host+" "+p.master.Port))
	return p
}

// startServer starts a server from a file, in which CONFIG REWRITE can record its role.
func startServer(e *endpoint, lines []string, args ...string) *redistest.Server {
	file := filepath.Join(e.t.TempDir(), "server.conf")
	e.must(os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return redistest.StartProgram(e.t, e.program, append([]string{file}, args...)...)
}

func (p *pair) masters() []string { return []string{p.master.Addr} }
func (p *pair) nodes() []string   { return []string{p.master.Addr, p.replica.Addr} }

func (p *pair) shard() (master, replica node) { return p.node(p.master), p.node(p.replica) }

func (p *pair) node(s *redistest.Server) node {
	t := p.e.t
	return node{addr: s.Addr, kill: s.Kill, freeze: func() { s.Freeze(t) }, thaw: func() { s.Thaw(t) }, restart: func() { s.Restart(t) }}
}

func (p *pair) swapRoles() { p.master, p.replica = p.replica, p.master }

func (p *pair) settle() {
	p.e.await("the replica follows the master", func() error {
		// A sentinel closes all connections to a server whose role it changes, so errors are expected.
		m, masterErr := p.e.try(p.master.Addr, "INFO", "replication")
		r, replicaErr := p.e.try(p.replica.Addr, "INFO", "replication")
		if err := errors.Join(masterErr, replicaErr); err != nil {
			return err
		}
		master, replica := resp.ParseInfo(m.Text), resp.ParseInfo(r.Text)
		if master["role"] != "master" || master.Sub("slave0")["state"] != "online" || replica["master_link_status"] != "up" {
			return fmt.Errorf("the master reports %v, the replica %v", master, replica)
		}
		return nil
	})
}

// handOver runs FAILOVER at the master, and records the new roles in the servers' files.
func (p *pair) handOver() {
	p.e.do(p.master.Addr, "FAILOVER")
	p.swapRoles()
	p.settle()
	for _, addr := range p.nodes() {
		p.e.do(addr, "CONFIG", "REWRITE")
	}
}

// fixed is a pair that the proxy's directives master and replicas name.
type fixed struct{ pair }

func startFixed(e *endpoint) backEnd { return &fixed{startPair(e)} }

func (f *fixed) directives() []string {
	return []string{"master " + f.master.Addr, "replicas " + f.replica.Addr}
}

func (f *fixed) secure() { f.e.do(f.master.Addr, "SAVE") }

// replace restarts the master, because no other node can take over.
func (f *fixed) replace(old node, _ func()) { old.restart() }

func (f *fixed) events() []event {
	return append(f.e.plainEvents(), f.e.plainOutage(),
		event{name: "repoint", traits: planned | quiet, run: func(start, _ func()) {
			f.handOver()
			f.e.reconfigure(f.directives()...)
			start()
		}},
		event{name: "repoint-in-flight", traits: planned | extra, kind: sessions.Switchover, run: func(start, _ func()) {
			start()
			f.handOver()
			f.e.reconfigure(f.directives()...)
		}})
}

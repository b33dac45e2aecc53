package archives

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// A group is the components that one `holdfast up`, or several `holdfast serve`, run on an archive's directories.
type group struct {
	t           *testing.T
	password    string
	supervisors []supervisor

	nodes, sentinels, proxies []string
}

// A supervisor is a `holdfast up` or `holdfast serve`.
type supervisor struct {
	*harness.Daemon
	args []string
}

func (g *group) addSupervisor(name string, args ...string) {
	g.supervisors = append(g.supervisors, supervisor{harness.NewDaemon(g.t, name), args})
}

// start starts the supervisor, unless it runs.
func (s supervisor) start() {
	if s.Process == nil || !s.Running() {
		s.Start(exec.Command(harness.Program(), s.args...))
	}
}

func (g *group) start() {
	for _, s := range g.supervisors {
		s.start()
	}
}

// stop stops all supervisors at once, so that none waits to hand over its roles.
func (g *group) stop() {
	g.t.Helper()
	for _, s := range g.supervisors {
		harness.Must(g.t, harness.Signal(s.PID, syscall.SIGTERM))
	}
	for _, s := range g.supervisors {
		harness.Must(g.t, s.AwaitExit())
	}
}

func (g *group) ctx() context.Context { return view.WithPassword(g.t.Context(), g.password) }

func (g *group) login() client.Options { return client.Options{Password: g.password} }

// await repeats a command until it succeeds, and returns the reply.
func (g *group) await(addr string, args ...string) (reply resp.Value) {
	g.t.Helper()
	harness.AwaitSlowly(g.t, 30*time.Second, fmt.Sprintf("%s answers %q", addr, args), func() (err error) {
		reply, err = harness.DoWith(g.t, g.login(), 10*time.Second, addr, args...)
		return err
	})
	return reply
}

// infoNumber returns a numeric field of a node's INFO.
func (g *group) infoNumber(node, field string) int {
	g.t.Helper()
	number, err := strconv.Atoi(resp.ParseInfo(g.await(node, "INFO").Text)[field])
	harness.Must(g.t, err)
	return number
}

// awaitWhole waits until every component runs in its role.
func (g *group) awaitWhole() {
	g.t.Helper()
	harness.AwaitSlowly(g.t, 30*time.Second, "the group is whole", func() error {
		return view.Whole(g.ctx(), up.Group, g.nodes, g.sentinels, g.proxies)
	})
}

// awaitTopology waits until the group serves in an epoch after the given one.
func (g *group) awaitTopology(after uint64) (now *topology.Topology) {
	g.t.Helper()
	harness.AwaitSlowly(g.t, 30*time.Second, fmt.Sprint("a master serves after epoch ", after), func() (err error) {
		now, err = view.AskTopology(g.ctx(), g.sentinels, up.Group)
		if err == nil && (now.Epoch <= after || now.Phase != topology.Stable) {
			err = fmt.Errorf("epoch %d is in phase %v", now.Epoch, now.Phase)
		}
		return err
	})
	return now
}

// failOver kills the master until another node has its role. A master that is restarted quickly may be chosen again.
func (g *group) failOver() {
	g.t.Helper()
	harness.Await(g.t, time.Minute, "another node is the master", func() error {
		g.awaitWhole()
		old := g.awaitTopology(0)
		harness.Must(g.t, harness.Signal(g.infoNumber(old.Master.Addr, "process_id"), syscall.SIGKILL))
		if g.awaitTopology(old.Epoch).Master.Addr == old.Master.Addr {
			return errors.New("the old one was chosen again")
		}
		return nil
	})
}

// read returns the contents of a node.
func (g *group) read(node string) (all contents) {
	g.t.Helper()
	g.awaitWhole()
	all, err := readContents(g.t.Context(), node, g.login())
	harness.Must(g.t, err)
	return all
}

// awaitContents waits until every node has exactly these contents. A replica may lack the last write for a moment.
func (g *group) awaitContents(when string, want contents) {
	g.t.Helper()
	for _, node := range g.nodes {
		harness.AwaitSlowly(g.t, 10*time.Second, node+" has the data "+when, func() error {
			return want.compare(g.t.Context(), node, g.login())
		})
	}
}

package standby

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

// bareGroup is a group with one sentinel, which a test drives by HOLDFAST SITE instead of the tools.
type bareGroup struct {
	t        *testing.T
	addrs    []string
	nodes    []*harness.Service
	sentinel *harness.Service
	login    conf.NodeConfig // its source-* directives lead the test to this group
}

// newBareGroup writes the files of a group. The lines apply to all components, except that those about a source are
// for the nodes.
func newBareGroup(t *testing.T, size int, lines ...string) *bareGroup {
	g, dir := &bareGroup{t: t}, t.TempDir()
	var ports []int
	for i := range size {
		own := []string{"managed yes", fmt.Sprint("control-port ", freeport.Port(t)), "shutdown-timeout 0"}
		if ports = append(ports, freeport.Port(t)); i > 0 {
			own = append(own, fmt.Sprint("replicaof 127.0.0.1 ", ports[0]))
		}
		g.nodes = append(g.nodes, harness.NewService(t, "node", dir, ports[i], append(own, lines...)...))
		g.addrs = append(g.addrs, harness.Local(ports[i]))
	}
	own := append(harness.MonitorDirectives(ports, freeport.Port(t)), fmt.Sprint("sentinel write-acks mymaster ", min(size-1, 1)))
	for _, line := range lines {
		if !strings.HasPrefix(line, "source-") {
			own = append(own, line)
		}
	}
	g.sentinel = harness.NewService(t, "sentinel", dir, freeport.Port(t), own...)
	return g
}

func (g *bareGroup) start() *bareGroup {
	for _, node := range g.nodes {
		node.Start(g.t)
	}
	g.sentinel.Start(g.t)
	g.t.Cleanup(func() { // an orderly stop would first hand the master's role over
		for _, node := range g.nodes {
			node.Kill()
		}
	})
	return g
}

// reload adds a line to the first node's file, and applies it.
func (g *bareGroup) reload(line string) {
	harness.MustRun(g.t, "sed", "-i", "$a"+line, g.nodes[0].File)
	if err := harness.Signal(g.nodes[0].Process.PID, syscall.SIGHUP); err != nil {
		g.t.Fatal(err)
	}
}

// connectMaster connects to the node that answers HOLDFAST SITE.
func (g *bareGroup) connectMaster() (_ *client.Conn, failures error) {
	for _, addr := range g.addrs {
		conn, err := peer.Connect(g.t.Context(), &g.login, addr)
		if err == nil {
			if _, err = peer.Ask(g.t.Context(), conn, protocol.SiteRequest{Action: protocol.SiteGet}); err == nil {
				return conn, nil
			}
			conn.Close()
		}
		failures = errors.Join(failures, err)
	}
	return nil, failures
}

// do sends a command to the current master.
func (g *bareGroup) do(args ...string) (string, error) {
	conn, err := g.connectMaster()
	if err != nil {
		return "", err
	}
	defer conn.Close()
	reply, err := conn.Do(g.t.Context(), args...)
	return reply.Text, err
}

// awaitReply repeats a command until its reply or error contains want.
func (g *bareGroup) awaitReply(want string, args ...string) string {
	g.t.Helper()
	var got string
	testkit.Within(g.t, 40*time.Second, fmt.Sprintf("%q in the reply to %.200q", want, args), func() (err error) {
		if got, err = g.do(args...); !strings.Contains(fmt.Sprint(got, err), want) {
			return fmt.Errorf("%q, %v", got, err)
		}
		return nil
	})
	return got
}

func siteCommand(r protocol.SiteRequest) []string {
	text, _ := json.Marshal(r)
	return []string{"HOLDFAST", "SITE", string(text)}
}

// send repeats a request until the group takes it.
func (g *bareGroup) send(r protocol.SiteRequest) (report protocol.SiteReport) {
	g.t.Helper()
	if err := json.Unmarshal([]byte(g.awaitReply(`"master":`, siteCommand(r)...)), &report); err != nil {
		g.t.Fatal(err)
	}
	return report
}

func (g *bareGroup) act(a protocol.SiteAction) protocol.SiteReport {
	g.t.Helper()
	return g.send(protocol.SiteRequest{Action: a})
}

func (g *bareGroup) await(what string, ok func(protocol.SiteReport) bool) (r protocol.SiteReport) {
	g.t.Helper()
	testkit.Within(g.t, 40*time.Second, what, func() error {
		if r = g.act(protocol.SiteGet); !ok(r) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	return r
}

// awaitReady waits until the group is in a state, and nothing is wrong.
func (g *bareGroup) awaitReady(state protocol.SiteState) protocol.SiteReport {
	g.t.Helper()
	return g.await(state.String(), func(r protocol.SiteReport) bool { return r.State == state && r.Obstacle+r.Contact.Error == "" })
}

func (g *bareGroup) awaitError(text string) {
	g.t.Helper()
	g.await(text, func(r protocol.SiteReport) bool { return strings.Contains(r.Contact.Error, text) })
}

// follow names only the source's first node.
func (g *bareGroup) follow(source *bareGroup) {
	g.t.Helper()
	from := source.send(protocol.SiteRequest{Action: protocol.SiteAdmit, From: g.act(protocol.SiteGet)})
	g.send(protocol.SiteRequest{Action: protocol.SiteFollow, From: from, Peer: protocol.SitePeer{Addrs: source.addrs[:1], Nodes: from.Nodes, Group: from.Group}})
}

func (g *bareGroup) takeOverFrom(source *bareGroup) {
	g.t.Helper()
	g.awaitReady(protocol.SiteFollowing)
	source.awaitReady(protocol.SitePrimary)
	g.act(protocol.SiteAsk)
	source.awaitReady(protocol.SiteFollowing)
	g.awaitReady(protocol.SitePrimary)
}

// roles returns the nodes of a group of two.
func (g *bareGroup) roles() (master, replica *harness.Service) {
	if g.act(protocol.SiteGet).Master == g.addrs[0] {
		return g.nodes[0], g.nodes[1]
	}
	return g.nodes[1], g.nodes[0]
}

func (g *bareGroup) switchMaster() {
	g.t.Helper()
	old := g.act(protocol.SiteGet).Master
	var asked time.Time
	g.await("another master", func(r protocol.SiteReport) bool {
		if r.Master == old && time.Since(asked) > time.Second { // it is refused until the replica is ready
			asked = time.Now()
			_, _ = harness.Do(g.t, time.Minute, harness.Local(g.sentinel.Port), "SENTINEL", "FAILOVER", "mymaster")
		}
		return r.Master != old
	})
}

func startBarePair(t *testing.T, primarySize, standbySize int) (primary, standby *bareGroup) {
	primary, standby = newBareGroup(t, primarySize).start(), newBareGroup(t, standbySize).start()
	primary.awaitReply("OK", "SET", "k", "1")
	standby.follow(primary)
	standby.awaitReady(protocol.SiteFollowing)
	primary.awaitReady(protocol.SitePrimary)
	return primary, standby
}

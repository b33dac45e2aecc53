package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/election/topology"
)

const (
	groupName      = "mymaster"
	backupInterval = 200 * time.Millisecond
)

// group is three nodes, a sentinel and a proxy, each of which the test starts and stops itself. Every write needs a
// replica's acknowledgement, however busy the machine is.
type group struct {
	t               *testing.T
	store           *store
	nodes           []*harness.Service
	sentinel, proxy *harness.Service
	clients         *clients
	tally           *tally
}

// groupOptions says how a group differs from the default.
type groupOptions struct {
	backup    []string // directives of the nodes that back up
	downAfter string   // down-after-milliseconds; by default only a master that has died is replaced
	program   string   // the executable of all components; by default the program under test
	encrypted bool
	seed      uint64
}

func startGroup(t *testing.T, o groupOptions) *group {
	t.Helper()
	g, dir, base := &group{t: t, store: startStore(t), tally: new(tally)}, t.TempDir(), freeport.Range(t, 9)
	if o.encrypted {
		o.backup = append(o.backup, "backup-recipients "+g.store.newRecipient())
	}
	ports := []int{base, base + 1, base + 2}
	for _, port := range ports {
		g.nodes = append(g.nodes, g.newNode(dir, port, port+3, o))
	}
	monitor := append(harness.MonitorDirectives(ports, base+6), "sentinel write-acks-policy "+groupName+" strict")
	g.sentinel = harness.NewService(t, "sentinel", dir, base+7, monitor...)
	g.proxy = harness.NewService(t, "proxy", dir, base+8, "sentinels "+address(g.sentinel), "group "+groupName, "hold-timeout 3m", "drain-timeout 1s")
	for _, s := range g.services() {
		s.Program = o.program
	}
	g.start(g.services()...)
	g.awaitWhole()
	if o.downAfter != "" {
		g.tellSentinel("SET", groupName, "down-after-milliseconds", o.downAfter)
	}
	g.clients = newClients(t, address(g.proxy), o.seed)
	g.clients.subscribe()
	g.awaitBackupState("ok")
	return g
}

func (g *group) newNode(dir string, port, controlPort int, o groupOptions) *harness.Service {
	lines := []string{"managed yes", "appendonly yes", "write-acks-timeout 3m", "repl-ping-replica-period 1",
		fmt.Sprint("control-port ", controlPort), "unixsocket " + filepath.Join(dir, fmt.Sprint(port))}
	lines = append(lines, "backup-url "+g.store.relayedURL(), "backup-credentials "+g.store.Credentials, fmt.Sprint("backup-interval ", backupInterval))
	return harness.NewService(g.t, "node", dir, port, append(lines, o.backup...)...)
}

func (g *group) services() []*harness.Service {
	return append(slices.Clone(g.nodes), g.sentinel, g.proxy)
}

func address(s *harness.Service) string { return harness.Local(s.Port) }

func controlPort(node *harness.Service) int { return node.Port + 3 }

// socket returns the path of a node's Unix socket, which no partition affects.
func socket(node *harness.Service) string {
	return filepath.Join(filepath.Dir(node.File), fmt.Sprint(node.Port))
}

func (g *group) start(services ...*harness.Service) {
	for _, s := range services {
		s.Start(g.t)
	}
}

// shutDown stops the services cleanly, all at the same time.
func (g *group) shutDown(services ...*harness.Service) {
	var stopping sync.WaitGroup
	for _, s := range services {
		stopping.Go(func() { s.Process.Stop(context.Background(), time.Minute) })
	}
	stopping.Wait()
}

func (g *group) await(what string, check func() error) {
	g.t.Helper()
	harness.AwaitSlowly(g.t, 30*time.Second, what, check)
}

func (g *group) tellSentinel(args ...string) {
	g.t.Helper()
	g.await(fmt.Sprint("the sentinel accepts ", args), func() error {
		_, err := harness.Do(g.t, 20*time.Second, address(g.sentinel), append([]string{"SENTINEL"}, args...)...)
		return err
	})
}

// configure changes a directive for the whole group, and returns a function that changes it back.
func (g *group) configure(directive, value string) (undo func()) {
	g.t.Helper()
	before, err := harness.Do(g.t, time.Minute, address(g.master()), "CONFIG", "GET", directive)
	g.store.must(err)
	harness.MustDo(g.t, address(g.proxy), "CONFIG", "SET", directive, value)
	return func() { g.configure(directive, before.Elems[1].Text) }
}

// info returns the fields of a service's INFO, or none if it does not answer.
func (g *group) info(s *harness.Service) map[string]string {
	v, _ := harness.Do(g.t, 10*time.Second, address(s), "INFO")
	return resp.ParseInfo(v.Text)
}

// askTopology connects from the caller's thread, which may be in a clone's network.
func (g *group) askTopology() (*topology.Topology, error) {
	v, err := harness.Do(g.t, 10*time.Second, address(g.sentinel), protocol.WatchGroupArgs(groupName)...)
	if err != nil {
		return nil, err
	}
	return topology.Unmarshal([]byte(v.Text))
}

// serving returns the master if it is one of the given nodes, and serves.
func (g *group) serving(among ...*harness.Service) (*harness.Service, error) {
	topology, err := g.askTopology()
	if err != nil {
		return nil, err
	}
	for _, node := range among {
		if topology.Serves() && topology.Master.Addr == address(node) && g.info(node)["holdfast_serving"] == "1" {
			return node, nil
		}
	}
	return nil, fmt.Errorf("no master serves: %+v", topology)
}

func (g *group) master() (master *harness.Service) {
	g.t.Helper()
	g.await("a master serves", func() (err error) {
		master, err = g.serving(g.nodes...)
		return err
	})
	return master
}

// branch returns the master's replication ID, which names its branch and its directory in the store.
func (g *group) branch() string { return g.info(g.master())["master_replid"] }

func (g *group) others(node *harness.Service) []*harness.Service {
	return slices.DeleteFunc(slices.Clone(g.nodes), func(s *harness.Service) bool { return s == node })
}

// awaitSuccessor waits until a master other than old serves.
func (g *group) awaitSuccessor(old *harness.Service) {
	g.t.Helper()
	g.await("another master serves", func() error {
		_, err := g.serving(g.others(old)...)
		return err
	})
}

// awaitWhole waits until both replicas follow the master and count for its writes, and the proxy answers.
func (g *group) awaitWhole() {
	g.t.Helper()
	g.await("the group is whole", func() error {
		master, err := g.serving(g.nodes...)
		if err != nil {
			return err
		}
		for _, replica := range g.others(master) {
			if info := g.info(replica); info["master_link_status"] != "up" || info["master_port"] != fmt.Sprint(master.Port) {
				return fmt.Errorf("%s does not follow %s", replica.Name, master.Name)
			}
		}
		if said := g.info(g.sentinel)["holdfast_group0"]; !strings.Contains(said, ",holders=2") || g.info(master)["holdfast_write_acks"] != "1" {
			return fmt.Errorf("the sentinel reports %s", said)
		}
		_, err = harness.Do(g.t, 10*time.Second, address(g.proxy), "DBSIZE")
		return err
	})
}

// switchOver repeats a switchover until the master is one of the wanted nodes.
func (g *group) switchOver(wanted ...*harness.Service) {
	g.t.Helper()
	g.await("the master is switched", func() error {
		if slices.Contains(wanted, g.master()) {
			return nil
		}
		g.awaitWhole()
		g.tellSentinel("FAILOVER", groupName)
		return fmt.Errorf("it is %s", g.master().Name)
	})
}

func (g *group) awaitBackupState(want string) {
	g.t.Helper()
	g.await("the backup is "+want, func() error {
		if info := g.info(g.master()); info["holdfast_backup_state"] != want {
			return fmt.Errorf("it is %q: %s", info["holdfast_backup_state"], info["holdfast_backup_error"])
		}
		return nil
	})
}

// awaitStored waits until `latest` restores the whole history. Until then it must restore a prefix. The clients must
// be stopped.
func (g *group) awaitStored() {
	g.t.Helper()
	h := g.clients.history
	g.awaitBackupState("ok")
	g.await("the backup has every write", func() error {
		if age := g.info(g.master())["holdfast_backup_age_seconds"]; age != "0" {
			return fmt.Errorf("its age is %q", age)
		}
		s, err := g.store.restore("latest")
		if err != nil {
			return err
		}
		if err := h.check(s, h.all()); err != nil && !h.lost[s.fingerprint()] {
			g.t.Fatalf("latest: %v", err)
		}
		return h.check(s, exactly(len(h.writes)))
	})
}

// awaitUploads waits until the master says that the store has every write. The clients must be stopped.
func (g *group) awaitUploads() {
	g.t.Helper()
	g.await("the master has uploaded every write", func() error {
		if info := g.info(g.master()); info["holdfast_backup_age_seconds"] != "0" {
			return fmt.Errorf("the backup is %s: %s", info["holdfast_backup_state"], info["holdfast_backup_error"])
		}
		return nil
	})
}

// takeSnapshot has the master store a snapshot, and returns it. Unlike `backup now`, it works with every release.
func (g *group) takeSnapshot() object {
	g.t.Helper()
	defer g.configure("backup-snapshot-interval", "1s")()
	return g.awaitUpload("a snapshot", object.isSnapshot)
}

// awaitUpload returns the next wanted object that the master stores.
func (g *group) awaitUpload(what string, wanted func(object) bool) (found object) {
	g.t.Helper()
	earlier, id := g.store.objects(), g.branch()
	g.await("the master stores "+what, func() error {
		for _, found = range g.store.added(earlier) {
			if wanted(found) && strings.Contains(found.name, id) {
				return nil
			}
		}
		return errors.New("it does not")
	})
	return found
}

// stateOf returns the data of a node.
func (g *group) stateOf(node *harness.Service) state {
	g.t.Helper()
	g.await(node.Name+" saves", func() error {
		_, err := harness.Do(g.t, time.Minute, address(node), "SAVE")
		return err
	})
	s, err := readSnapshot(filepath.Join(node.Dir(), "dump.rdb"))
	if err != nil {
		g.t.Fatal(err)
	}
	return s
}

func (g *group) setClock(node *harness.Service, skew time.Duration) {
	g.t.Helper()
	node.Freeze(g.t)
	defer node.Thaw()
	if err := harness.SkewClock(node.Process.PID, skew); err != nil {
		g.t.Fatalf("setting the clock of %s: %v", node.Name, err)
	}
}

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// lan holds the hosts of a test by their numbers, from 1 to spareHost.
type lan map[int]*harness.Host

// inNetwork calls play in a sandbox with hosts that run nothing yet.
func inNetwork(t *testing.T, play func(*testing.T, lan)) {
	harness.Sandboxed(t, func(t *testing.T) {
		network, lan := harness.NewNetwork(t), lan{}
		for i := 1; i <= spareHost; i++ {
			lan[i] = network.NewHost(t, i)
		}
		play(t, lan)
	})
}

// onHosts is inNetwork for a long test that runs in parallel with the others.
func onHosts(t *testing.T, play func(*testing.T, lan)) {
	testkit.Long(t)
	harness.Parallel(t)
	inNetwork(t, play)
}

const (
	hosts     = 3
	spareHost = hosts + 1 // runs nothing, unless a test adds a machine
)

func hostIP(i int) string { return fmt.Sprintf("192.0.2.%d", i) }

// network is the hosts, and the group on them.
type network struct {
	*harness.Cluster
	lan
	downAfter time.Duration
	admins    []string
}

// startNetwork starts a group on the hosts, whose proxies get these flags.
func startNetwork(t *testing.T, lan lan, flags ...string) *network {
	return startNetworkWith(t, lan, time.Second, flags...)
}

// startNetworkWith is startNetwork with the given down-after-milliseconds.
func startNetworkWith(t *testing.T, lan lan, downAfter time.Duration, flags ...string) *network {
	n := &network{lan: lan, downAfter: downAfter, Cluster: &harness.Cluster{T: t, Opts: up.Options{Dir: t.TempDir(), Proxies: hosts}}}
	n.start(flags)
	t.Cleanup(func() {
		if t.Failed() {
			n.PrintLogs()
		}
	})
	return n
}

// start runs one component of each kind on each host and writes the state that
// `up` would write.
func (n *network) start(proxyFlags []string) {
	var state up.State
	var members, sentinels []string
	for i := 1; i <= hosts; i++ {
		members = append(members, fmt.Sprintf("s%d=%s:17379", i, hostIP(i)))
		sentinels = append(sentinels, hostIP(i)+":16379")
	}
	for i := 1; i <= hosts; i++ {
		ip, m := hostIP(i), "--monitor."+up.Group+"."
		state.Nodes = append(state.Nodes, n.run(i, "n", "7001", "node", "--managed", "yes"))
		state.Sentinels = append(state.Sentinels, n.run(i, "s", "16379", "sentinel", "--raft.id", fmt.Sprintf("s%d", i),
			"--raft.listen", ip+":17379", "--raft.members", strings.Join(members, " "),
			m+"master", hostIP(1)+":7001", m+"replicas", hostIP(2)+":7001 "+hostIP(3)+":7001",
			m+"quorum", "2", m+"write-acks", "1", m+"down-after-milliseconds", fmt.Sprint(n.downAfter.Milliseconds())))
		state.Proxies = append(state.Proxies, n.run(i, "p", "6380", append([]string{"proxy", "--sentinels", strings.Join(sentinels, " "),
			"--group", up.Group, "--admin", ip + ":9121"}, proxyFlags...)...))
		n.admins = append(n.admins, ip+":9121")
	}
	b, err := json.Marshal(state)
	if err == nil {
		err = os.WriteFile(filepath.Join(n.Opts.Dir, up.StateFile), b, 0o600)
	}
	if err != nil {
		n.T.Fatal(err)
	}
	n.AwaitHealthy()
}

// run starts a component on host i.
func (n *network) run(i int, letter, port string, args ...string) up.Process {
	n.T.Helper()
	dir := filepath.Join(n.Opts.Dir, fmt.Sprint(letter, i))
	harness.Must(n.T, os.MkdirAll(dir, 0o700))
	all := append([]string{harness.Program()}, args...)
	all = append(all, "--port", port, "--protected-mode", "no", "--logfile", filepath.Join(dir, "log"))
	if letter == "p" { // it also answers at an address that its host gets later
		all = append(all, "--bind", "0.0.0.0")
	} else {
		all = append(all, "--bind", hostIP(i), "--dir", dir)
	}
	p := harness.Spawn(n.T, n.lan[i].Command(context.Background(), all...))
	return up.Process{Addr: hostIP(i) + ":" + port, PID: p.PID, Dir: dir}
}

// drop silently discards the packets from one host to another. The test's clients still reach both hosts.
func (l lan) drop(from, to int) { l[to].Discard(fmt.Sprint("from", from), "ip saddr "+hostIP(from)) }

func (l lan) heal(from, to int) { l[to].Admit(fmt.Sprint("from", from)) }

// cut separates a host from other hosts, both ways.
func (l lan) cut(host int, others ...int) {
	for _, o := range others {
		l.drop(host, o)
		l.drop(o, host)
	}
}

// isolate separates a host from all other hosts.
func (l lan) isolate(host int) { l.cut(host, othersThan(host)...) }

func othersThan(host int) (others []int) {
	for i := 1; i <= hosts; i++ {
		if i != host {
			others = append(others, i)
		}
	}
	return others
}

func (l lan) healAll() {
	for i := 1; i <= hosts; i++ {
		for _, o := range othersThan(i) {
			l.heal(i, o)
		}
	}
}

// hostOf is the number of the host a process is on.
func hostOf(p up.Process) int {
	ip, _, _ := strings.Cut(p.Addr, ":")
	i, _ := strconv.Atoi(ip[strings.LastIndexByte(ip, '.')+1:])
	return i
}

// TestTheLeadingSentinelLosesTheMaster separates only the leader and the master. Leadership
// moves, and the master stays because two of three sentinels reach it, even if it stalls briefly.
func TestTheLeadingSentinelLosesTheMaster(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		n := startNetworkWith(t, lan, 5*time.Second, "--load-balanced", "no") // each client stays with its proxy
		s := harness.NewScenario(n.Cluster, load.VerifiedOptions{Clients: 9, Reads: 0.3}, n.admins...)
		l, m := s.Leader(), s.Master()
		for hostOf(l) == hostOf(m) {
			e := s.Epoch()
			n.BeginSwitchover()
			s.AwaitEpochPast(e)
			l, m = s.Leader(), s.Master()
		}
		e := s.Epoch()
		n.cut(hostOf(l), hostOf(m))
		harness.Await(t, 20*time.Second, "another sentinel leads", func() error {
			if s.Leader().Addr == l.Addr {
				return errors.New(l.Addr + " does")
			}
			return nil
		})
		s.AwaitWrites(50)
		if now := s.Epoch(); now != e {
			t.Errorf("epoch %d, was %d: a master that most sentinels reach was replaced", now, e)
		}
		n.healAll()
		s.Verify()
	})
}

package chaos

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// inHub is the environment variable that marks a test process running in the hub, the network
// namespace that connects all hosts.
const inHub = "HOLDFAST_TEST_HUB"

// hubs numbers the networks of this process.
var hubs atomic.Int64

// inNetwork creates the network, runs this test again in its hub, and calls play there.
func inNetwork(t *testing.T, play func(t *testing.T, hub string)) {
	if hub := os.Getenv(inHub); hub != "" {
		play(t, hub)
		return
	}
	hub := fmt.Sprintf("hf%d-%d", os.Getpid(), hubs.Add(1))
	t.Cleanup(func() { removeNetwork(hub) })
	testkit.Require(t, "netns", makeNetwork(hub))
	args := []string{"netns", "exec", hub, os.Args[0], "-test.run", harness.RunPattern(t), "-test.v",
		"-chaos.runs", strconv.Itoa(*harness.ChaosRuns), "-chaos.scenes", strconv.Itoa(*chaosScene), "-chaos.seed", strconv.FormatUint(*chaosSeed, 10)}
	flag.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "celery.") || f.Name == "rq.path" || f.Name == "chaos.all" {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.CommandContext(t.Context(), "ip", args...)
	cmd.Env = append(os.Environ(), inHub+"="+hub, harness.ProgramEnv+"="+harness.Program())
	out, err := cmd.CombinedOutput()
	t.Logf("in the namespace %s:\n%s", hub, out)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(out), "--- SKIP") {
		t.Skip("skipped in its namespace, for the reason above")
	}
}

const (
	hosts     = 3
	spareHost = hosts + 1 // runs nothing, unless a test adds a machine
)

func hostName(hub string, i int) string { return fmt.Sprintf("%s-%d", hub, i) }
func hostIP(i int) string               { return fmt.Sprintf("192.0.2.%d", i) }

// makeNetwork creates a namespace with a bridge, and a namespace for each host that a veth pair
// connects to the bridge.
func makeNetwork(hub string) error {
	script := "ip netns add HUB && ip -n HUB link set lo up && ip -n HUB link add br0 type bridge && " +
		"ip -n HUB addr add 192.0.2.254/24 dev br0 && ip -n HUB link set br0 up"
	for i := 1; i <= spareHost; i++ {
		script += strings.ReplaceAll(" && ip netns add HUB-N && ip -n HUB-N link set lo up && "+
			"ip -n HUB link add cableN type veth peer name eth0 netns HUB-N && "+
			"ip -n HUB link set cableN master br0 up && ip -n HUB-N addr add 192.0.2.N/24 dev eth0 && ip -n HUB-N link set eth0 up", "N", strconv.Itoa(i))
	}
	script = strings.ReplaceAll(script, "HUB", hub)
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		return fmt.Errorf("making network namespaces: %w: %s", err, out)
	}
	return nil
}

func removeNetwork(hub string) {
	for i := 1; i <= spareHost; i++ {
		exec.Command("ip", "netns", "delete", hostName(hub, i)).Run()
	}
	exec.Command("ip", "netns", "delete", hub).Run()
}

// network is the hosts, and the group on them.
type network struct {
	*harness.Cluster
	hub       string
	acks      int
	downAfter time.Duration
	admins    []string
}

// startNetwork starts a group on the hosts, whose proxies get these flags.
func startNetwork(t *testing.T, hub string, flags ...string) *network {
	return startNetworkWith(t, hub, 1, time.Second, flags...)
}

// startNetworkWith is startNetwork with the given write-acks and down-after-milliseconds.
func startNetworkWith(t *testing.T, hub string, acks int, downAfter time.Duration, flags ...string) *network {
	n := &network{hub: hub, acks: acks, downAfter: downAfter, Cluster: &harness.Cluster{T: t, Opts: up.Options{Dir: t.TempDir(), Proxies: hosts}}}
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
			m+"quorum", "2", m+"write-acks", strconv.Itoa(n.acks), m+"down-after-milliseconds", fmt.Sprint(n.downAfter.Milliseconds())))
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
	if err := os.MkdirAll(dir, 0o700); err != nil {
		n.T.Fatal(err)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		n.T.Fatal(err)
	}
	all := append([]string{"netns", "exec", hostName(n.hub, i), harness.Program()}, args...)
	all = append(all, "--port", port, "--protected-mode", "no")
	if letter == "p" { // it also answers at an address that its host gets later
		all = append(all, "--bind", "0.0.0.0")
	} else {
		all = append(all, "--bind", hostIP(i), "--dir", dir)
	}
	cmd := exec.Command("ip", all...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		n.T.Fatal(err)
	}
	n.T.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		log.Close()
	})
	return up.Process{Addr: hostIP(i) + ":" + port, PID: cmd.Process.Pid, Dir: dir}
}

// drop silently discards the packets from one host to another, by sending them to an unused
// Ethernet address. The clients in the hub still reach both hosts.
func (n *network) drop(from, to int) {
	n.neighbour(from, "replace", hostIP(to), "lladdr", "02:00:00:00:00:fe", "nud", "permanent")
}

func (n *network) heal(from, to int) { n.neighbour(from, "delete", hostIP(to)) }

func (n *network) neighbour(host int, verb, ip string, more ...string) {
	args := append([]string{"-n", hostName(n.hub, host), "neigh", verb, ip, "dev", "eth0"}, more...)
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil && verb != "delete" {
		n.T.Fatalf("ip neigh: %v: %s", err, out)
	}
}

// cut separates a host from other hosts, both ways.
func (n *network) cut(host int, others ...int) {
	for _, o := range others {
		n.drop(host, o)
		n.drop(o, host)
	}
}

// isolate separates a host from all other hosts.
func (n *network) isolate(host int) { n.cut(host, othersThan(host)...) }

func othersThan(host int) (others []int) {
	for i := 1; i <= hosts; i++ {
		if i != host {
			others = append(others, i)
		}
	}
	return others
}

func (n *network) healAll() {
	for i := 1; i <= hosts; i++ {
		for _, o := range othersThan(i) {
			n.heal(i, o)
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
	testkit.Long(t)
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		n := startNetworkWith(t, hub, 1, 5*time.Second)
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

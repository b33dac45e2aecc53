package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// Three machines with the same command line form a group in any order of start.
func TestServeStartsInAnyOrder(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		all, random := newServers(t, lan), rand.New(rand.NewPCG(*chaosSeed, 0))
		for range *harness.ChaosRuns {
			order := random.Perm(hosts)
			for _, i := range order {
				harness.Sleep(random.IntN(400))
				all[i].start()
			}
			began := time.Now()
			for _, s := range all {
				s.await(":6380", "SET", "abc", "hahahahah")
			}
			t.Logf("order %v: all endpoints served %v after the last start", order, time.Since(began).Round(time.Millisecond))
			for _, s := range all {
				s.destroy()
			}
		}
	})
}

// Whatever happens to one machine, the clients of the others see no error and lose no write.
func TestServeSurvivesEachMachine(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		all := newServers(t, lan)
		all.start()
		all[0].await(":6380", "SET", "abc", "hahahahah")
		for run := range *harness.ChaosRuns {
			s := all.master()
			all.underLoad("the master's machine is replaced", s, func() { s.destroy(); s.start() })
			restarted := all
			if *harness.ChaosRuns == 1 {
				restarted = servers{all.master()}
			}
			for _, s := range restarted {
				all.underLoad("restart of "+s.ip, s, func() { s.stop(); s.start() })
			}
			all.underLoad("reload", nil, func() { all.master().reload(100 + run) })
		}
		all.underLoad("the master is killed", nil, all.master().killNode)
		s := all.master()
		all.underLoad("the master's machine is removed and added", s, s.leaveAndJoin)
		if got := s.await(":6379", "GET", "abc"); got != "hahahahah" {
			t.Errorf("the first key is %q", got)
		}
	})
}

// A machine that was removed while it was down leaves again, even if it starts before the others.
func TestServeKeepsARemovedMachineOut(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		all := newServers(t, lan)
		rest, removed := all[:2], all[2]
		removed.start()
		removed.awaitStatus("waiting for " + rest[0].ip)
		rest.each((*server).start)
		removed.must(removed.command("status", "--wait", "1m").Run())
		removed.stop()
		rest[0].must(rest[0].command("remove", removed.ip).Run())
		rest.each((*server).stop)
		removed.start()
		removed.await(":26379", "PING")
		removed.pid(":6379") // a machine that learns of its removal before its node runs refuses to start instead
		rest.each((*server).start)
		removed.awaitExit()
		rest.awaitWhole()
	})
}

const servePassword = "secret"

// server is `holdfast serve` on a host, in a working directory of its own.
type server struct {
	t       *testing.T
	host    *harness.Host
	ip, dir string
	program string // the executable that is installed on the machine
	process *harness.Daemon
	access  *view.Access // nil: the password is enough
}

type servers []*server

func newServers(t *testing.T, lan lan) (all servers) {
	for i := 1; i <= hosts; i++ {
		all = append(all, newServer(t, lan, i))
	}
	return all
}

func newServer(t *testing.T, lan lan, i int) *server {
	s := &server{t: t, ip: hostIP(i), host: lan[i], dir: t.TempDir(), program: harness.Program(), process: harness.NewDaemon(t, hostIP(i))}
	s.write("password", servePassword)
	s.write("holdfast.toml", "")
	return s
}

func (s *server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.ip, err)
	}
}

func (s *server) write(name, text string) {
	s.must(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

func (s *server) command(args ...string) *exec.Cmd {
	cmd := s.host.Command(context.Background(), append([]string{s.program}, args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, s.process.Out, s.process.Out
	return cmd
}

func everyHost() string { return hostIP(1) + "," + hostIP(2) + "," + hostIP(3) }

func (s *server) start() { s.startWith("--peers") }

func (s *server) startWith(flag string) {
	s.process.Start(s.command("serve", "holdfast.toml", flag, everyHost(), "--password-file", "password"))
}

// startWithoutFile starts the machine with only a command line.
func (s *server) startWithoutFile(flag, peer string) {
	s.process.Start(s.command("serve", flag, peer, "--password-file", "password"))
}

func (s *server) stop() { s.process.Shutdown() }

// destroy kills all processes of the machine and empties its disk.
func (s *server) destroy() {
	s.process.Kill()
	s.must(os.RemoveAll(filepath.Join(s.dir, "data")))
}

func (s *server) ctx() context.Context {
	if s.access != nil {
		return view.WithAccess(s.t.Context(), *s.access)
	}
	return view.WithPassword(s.t.Context(), servePassword)
}

// await repeats a command at a port of the machine until it succeeds, and returns the reply.
func (s *server) await(port string, args ...string) (reply string) {
	harness.Await(s.t, 30*time.Second, s.ip+port+" answers", func() error {
		ctx, cancel := context.WithTimeout(s.ctx(), 20*time.Second)
		defer cancel()
		conn, err := view.Dial(ctx, s.ip+port)
		if err != nil {
			return err
		}
		defer conn.Close()
		v, err := conn.Do(ctx, args...)
		reply = harness.Flatten(v)
		return err
	})
	return reply
}

func (s *server) pid(port string) (pid int) {
	_, rest, _ := strings.Cut(s.await(port, "INFO", "server"), "process_id:")
	_, err := fmt.Sscan(rest, &pid)
	s.must(err)
	return pid
}

func (s *server) killNode() { s.must(harness.Signal(s.pid(":6379"), syscall.SIGKILL)) }

// reload checks that an invalid file is refused, and that a valid one takes effect in the same processes.
func (s *server) reload(maxClients int) {
	node, sentinel, supervisor := s.pid(":6379"), s.pid(":26379"), strconv.Itoa(s.process.PID)
	s.write("holdfast.toml", "maxclients = 'many'")
	if s.command("reload", supervisor).Run() == nil {
		s.t.Error("an invalid file was reloaded")
	}
	s.write("users.acl", "no rule")
	s.write("holdfast.toml", fmt.Sprintf("sentinel.maxclients = 77\nnode.aclfile = %q", filepath.Join(s.dir, "users.acl")))
	if s.command("reload", supervisor).Run() == nil || strings.Contains(s.await(":26379", "INFO", "clients"), "maxclients:77") {
		s.t.Error("a file that the node refuses was not rolled back")
	}
	s.write("holdfast.toml", fmt.Sprint("maxclients = ", maxClients))
	s.must(s.command("reload", supervisor).Run())
	if got := s.await(":6379", "CONFIG", "GET", "maxclients"); got != fmt.Sprint("maxclients ", maxClients) {
		s.t.Errorf("after the reload: %s", got)
	}
	if s.pid(":6379") != node || s.pid(":26379") != sentinel {
		s.t.Error("the reload restarted the node or the sentinel")
	}
}

func (s *server) leaveAndJoin() {
	s.must(s.command("remove", s.ip).Run())
	s.awaitExit()
	s.destroy()
	s.startWith("--join")
}

func (s *server) awaitExit() { s.must(s.process.AwaitExit()) }

// awaitStatus waits until `holdfast status` prints text.
func (s *server) awaitStatus(text string) {
	harness.Await(s.t, 30*time.Second, "the status has "+text, func() error {
		cmd := s.command("status")
		cmd.Stdout, cmd.Stderr = nil, nil
		out, _ := cmd.CombinedOutput()
		return harness.CheckText(string(out), text)
	})
}

func (all servers) each(do func(*server)) {
	for _, s := range all {
		do(s)
	}
}

// leader returns the index of the machine whose sentinel leads.
func (all servers) leader() (i int) {
	harness.Await(all[0].t, time.Minute, "a sentinel leads", func() error {
		sentinel := view.AskSentinel(all[0].ctx(), all[0].ip+":26379")
		if i = slices.Index(all.addrs(""), sentinel.Leader); i < 0 {
			return fmt.Errorf("the leader is %q (%v)", sentinel.Leader, sentinel.Err)
		}
		return nil
	})
	return i
}

func (all servers) addrs(port string) (addrs []string) {
	for _, s := range all {
		addrs = append(addrs, s.ip+port)
	}
	return addrs
}

// start starts the machines, and waits until their group is whole.
func (all servers) start() {
	all.each((*server).start)
	all.awaitWhole()
}

func (all servers) awaitWhole() {
	s := all[0]
	harness.Await(s.t, 30*time.Second, "the group is whole", func() error {
		return view.Whole(s.ctx(), "mymaster", all.addrs(":6379"), all.addrs(":26379"), all.addrs(":6380"))
	})
	s.must(s.command("status", "--wait", "1m").Run())
}

// serving waits until the sentinels report a master that serves, and returns their topology.
func (all servers) serving() (t *topology.Topology) {
	harness.Await(all[0].t, 30*time.Second, "a master serves", func() (err error) {
		if t, err = view.AskTopology(all[0].ctx(), all.addrs(":26379"), "mymaster"); err == nil && !t.Serves() {
			err = fmt.Errorf("the phase is %s: %s", t.Phase, t.Reason)
		}
		return err
	})
	return t
}

func (all servers) master() *server { return all.masterIn(all.serving()) }

func (all servers) masterIn(t *topology.Topology) *server {
	return all[slices.Index(all.addrs(":6379"), t.Master.Addr)]
}

// underLoad runs event while clients use the endpoints of all machines except victim, and audits their writes.
func (all servers) underLoad(what string, victim *server, event func()) *load.Verified {
	t := all[0].t
	others := slices.DeleteFunc(slices.Clone(all), func(s *server) bool { return s == victim })
	v := harness.StartLoad(t, load.VerifiedOptions{
		Login: load.Login{Password: servePassword}, Addrs: others.addrs(":6380"), Clients: 6, Reads: 0.3, Interval: 10 * time.Millisecond,
	})
	harness.AwaitWrites(t, v, 30)
	event()
	harness.AwaitWrites(t, v, 30)
	all.awaitWhole()
	harness.FinishLoad(t, what, v)
	return v
}

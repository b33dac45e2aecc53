package manual

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/testonly/docpage"
)

// startRedis starts a Redis server that other machines can reach, and waits until it listens. The arguments begin with
// its configuration file, if it has one.
func (m *machine) startRedis(port int, args string) {
	m.t.Helper()
	testkit.RequireProgram(m.t, "redis-server")
	m.start(fmt.Sprintf("redis-server %s --port %d --protected-mode no", args, port))
	m.await(fmt.Sprintf("redis-cli -p %d ping && echo listening", port), "listening") // -NOAUTH also shows that
}

func TestProxyInFrontOfRedis(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		a, b, c := s.newMachine(1), s.newMachine(2), s.newMachine(3)
		a.startRedis(6379, "--repl-diskless-sync-delay 0")
		b.startRedis(6379, "--replicaof 10.0.0.1 6379")
		for _, m := range s.machines {
			m.write("sentinel.conf", "sentinel monitor mymaster 10.0.0.1 6379 2\n")
			m.startRedis(26379, "sentinel.conf --sentinel")
		}

		for i, x := range []struct {
			procedure docpage.Blocks
			knownNode string
		}{
			{docpage.Procedure(t, "redis-sentinel.md", "The proxy in front of Redis Sentinel"), "10.0.0.2:6379"},
			{docpage.Procedure(t, "redis-sentinel.md", "A fixed master"), "10.0.0.1:6379"},
		} {
			key, interrupt := fmt.Sprint("key", i), c.foreground(x.procedure[0])
			c.await("redis-cli -p 6380 set "+key+" written", "OK")
			c.await("redis-cli -p 6380 info proxy", x.knownNode)
			b.await("redis-cli get "+key, "written")
			interrupt()
		}
	})
}

// One connection of an application counts while the data moves in, back out, and in again.
func TestMoveWithoutStopping(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		old := s.newMachine(9)
		old.write("redis.conf", "requirepass OLD\nrepl-diskless-sync-delay 0\n")
		old.startRedis(6379, "./redis.conf")
		const cli = "REDISCLI_AUTH=OLD redis-cli "
		old.run(cli + "-e set order:1 a")
		a, b, _ := s.deploy()
		steps := docpage.Procedure(t, "migration.md", "Move without stopping")
		back := docpage.Procedure(t, "migration.md", "The way back")
		said := s.do(steps[:3].With("optional = true", "optional = false"))
		a.run(strings.Join(regexp.MustCompile(`(?m)^ +holdfast cli .*`).FindAllString(said, -1), "\n"))
		a.refuses(steps[3].Text, "set tls-group-optional = true")
		s.each("sed -i 's/optional = false/optional = true/' /etc/holdfast/holdfast.toml; systemctl reload holdfast")

		old.await(cli+"-h 10.0.0.1 -p 6390 ping", "PONG")
		counted := old.start(cli + "-h 10.0.0.1 -p 6390 -r -1 -i 0.01 incr counter").Out
		counts := func() {
			t.Helper()
			before := len(counted.String())
			testkit.Eventually(t, "the application continues", func() bool { return len(counted.String()) > before+20 })
			lines := strings.Split(counted.String(), "\n")
			for i, line := range lines[:len(lines)-1] {
				if line != fmt.Sprint(i+1) {
					t.Fatalf("reply %d is %q", i+1, line)
				}
			}
		}
		counts()
		wants(t, s.do(steps[3:4]), "made the fence durable")
		counts()
		b.expect("a", "getset order:1 b")
		a.await("holdfast status", "10.0.0.9:6379: connected", "whole: yes")

		old.run(cli + "-e config set replica-read-only no")
		wants(t, s.do(back), "cannot take over")
		counts()
		old.run(cli + "-e config set replica-read-only yes")
		wants(t, s.do(back), "takes the writes now")
		counts()
		wants(t, old.run(cli+"-e getset order:1 c"), "b")

		a.await("holdfast status", "following", "whole: yes")
		s.do(steps[3:4])
		counts()
		s.do(steps[4:])
		b.expect("c", "getset order:1 d")
		old.refuses(cli+"-e set order:1 e", "READONLY")
		old.run("! grep way-back redis.conf")
		a.await("holdfast status && echo fine", "fine")
	})
}

// The data of a Redis server moves to a new group. Later the group's proxies move on to a Redis Cluster.
func TestFromRedisToCluster(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		old := s.newMachine(9)
		old.startRedis(6379, "--requirepass OLD --repl-diskless-sync-delay 0")
		old.run("REDISCLI_AUTH=OLD redis-cli -e mset order:1 a order:2 b")
		for port := 7000; port <= 7002; port++ {
			old.startRedis(port, fmt.Sprintf("--cluster-enabled yes --cluster-config-file %d.conf --cluster-require-full-coverage no", port))
		}
		old.run("redis-cli --cluster create 10.0.0.9:{7000..7002} --cluster-yes")

		a, b, _ := s.deploy()
		wants(t, s.do(docpage.Procedure(t, "migration.md", "Check the server")), "can move to Holdfast")
		move := docpage.Procedure(t, "migration.md", "Move a snapshot")
		wants(t, s.do(move), "Restored 2 keys")
		b.expect("OK", "set order:1 later")
		a.refuses("set +e\n"+move.With("=OLD", "=WRONG")[0].Text, "WRONGPASS") // an operator's shell continues after a failure
		b.expect("later", "getset order:1 a")                                  // the first copy has not been restored again
		b.expect("a b", "mget order:1 order:2")
		b.expect("0", "exists abc")

		old.await("redis-cli -p 7000 cluster info", "cluster_state:ok")
		start := docpage.Procedure(t, "cluster.md", "Start a proxy")
		interrupt := old.foreground(start[0])
		old.await(start[1].Type(), "OK")
		interrupt()

		old.run("for port in {7000..7002}; do redis-cli -e -p $port config set requirepass " + a.password() + "; done")
		toCluster := docpage.Procedure(t, "cluster.md", "If the group runs under holdfast serve")
		wants(t, s.do(toCluster.With("10.0.1.1:7000", "10.0.0.9:7000", "10.0.1.2:7000", "10.0.0.9:7001")), "serving, 3 shards")
		for _, number := range s.members {
			old.expect("1", fmt.Sprintf("-h 10.0.0.%d -p 6380 -a %s get a", number, a.password()))
			old.expect("2", fmt.Sprintf("-h 10.0.0.%d -p 6380 -a %s get b", number, a.password()))
		}
	})
}

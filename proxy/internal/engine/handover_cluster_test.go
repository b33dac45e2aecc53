package engine

import (
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestReloadWithCluster(t *testing.T) {
	t.Parallel()
	cl := clustertest.Start(t, 3, 0)
	flags := []string{"--cluster", cl.Seeds()}
	block := func(t *testing.T, addr, key string) *conn {
		c := connect(t, addr)
		c.Send("BLPOP", key, "0")
		c.flush()
		return c
	}
	wake := func(c, blocked *conn, key string) {
		c.t.Helper()
		c.want("1", "RPUSH", key, "e")
		if got := blocked.receive(); got != "["+key+" e]" {
			c.t.Errorf("BLPOP %s: %s", key, got)
		}
	}

	t.Run("clients keep their state at every shard", func(t *testing.T) {
		p, addr := startProxy(t, flags...)
		c := connect(t, addr)
		cl.Each("ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
		c.want("OK", "AUTH", "app", "old")
		var checks []func()
		for _, n := range cl.Nodes {
			list, kept, changed, queued := cl.Key(n, "list"), cl.Key(n, "kept"), cl.Key(n, "changed"), cl.Key(n, "queued")
			blocked, winner, loser, multi := block(t, addr, list), connect(t, addr), connect(t, addr), connect(t, addr)
			c.want("nil", "GET", kept)
			winner.want("OK", "WATCH", kept)
			loser.want("OK", "WATCH", changed)
			multi.want("OK", "MULTI")
			multi.want("QUEUED", "INCR", queued)
			testkit.Eventually(t, "BLPOP waits", func() bool { return strings.Contains(n.Do("INFO", "clients").Text, "blocked_clients:1") })
			checks = append(checks, func() {
				wake(c, blocked, list)
				multi.want("[1]", "EXEC")
				c.want("1", "INCR", changed)
				for watcher, key := range map[*conn]string{winner: kept, loser: changed} {
					watcher.want("OK", "MULTI")
					watcher.want("QUEUED", "INCR", key)
				}
				winner.want("[1]", "EXEC")
				loser.want("nil", "EXEC")
			})
		}
		cl.Each("ACL", "SETUSER", "app", "resetpass", ">new")
		replace(t, p, addr, flags...)
		for _, check := range checks {
			check()
		}
	})

	t.Run("a blocked tracking client whose feed was replaced", func(t *testing.T) {
		p, addr := startProxy(t, append(flags, "--hold-timeout", "5s", "--drain-timeout", "5s")...)
		n, c := cl.Nodes[0], connect(t, addr)
		awaitClient := func(pattern string, wanted func(feed string) bool) (feed string) {
			testkit.Eventually(t, pattern, func() bool {
				for _, m := range regexp.MustCompile(pattern+`.* redir=(\d+)`).FindAllStringSubmatch(n.Do("CLIENT", "LIST").Text, -1) {
					if feed = m[1]; wanted(feed) {
						return true
					}
				}
				return false
			})
			return feed
		}
		c.want("OK", "CLIENT", "TRACKING", "ON")
		c.post("BLPOP " + cl.Key(n, "tracked") + " 0")
		old := awaitClient("cmd=blpop", func(string) bool { return true })
		n.Do("CLIENT", "KILL", "ID", old)
		awaitClient("flags=t ", func(feed string) bool { return feed != old })
		replace(t, p, addr, flags...)
		wake(connect(t, addr), c, cl.Key(n, "tracked"))
	})

	t.Run("from one server to the cluster and back", func(t *testing.T) {
		single := redistest.Start(t)
		p, addr := startProxy(t, "--master", single.Addr)
		c, multi, watcher := connect(t, addr), connect(t, addr), connect(t, addr)
		c.want("OK", "SET", "where", "single")
		for _, x := range []*conn{multi, watcher} {
			if x == watcher {
				x.want("OK", "WATCH", "n")
			}
			x.want("OK", "MULTI")
			x.want("QUEUED", "INCR", "n")
		}
		blocked := map[string]*conn{}
		for _, n := range cl.Nodes {
			key := cl.Key(n, "jobs")
			blocked[key] = block(t, addr, key)
		}
		awaitReplyWith(connect(t, single.Addr), "blocked_clients:3", "INFO", "clients")

		p = replace(t, p, addr, flags...)
		c.want("nil", "GET", "where")
		multi.want("[1]", "EXEC")
		watcher.want("nil", "EXEC")
		for key, b := range blocked {
			wake(c, b, key)
		}
		replace(t, p, addr, "--master", single.Addr)
		c.want("single", "GET", "where")
	})
}

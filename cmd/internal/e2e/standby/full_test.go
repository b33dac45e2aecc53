package standby

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// overfill writes until a server evicts keys or refuses writes.
func overfill(t *testing.T, addr string) {
	const script = "for i = 1, 300 do redis.call('setex', ARGV[1] .. i, 86400, string.rep('v', 500 + i)) end"
	evicted := func() int64 { return resp.ParseInfo(harness.MustDo(t, addr, "INFO", "stats")).Int("evicted_keys") }
	for before := evicted(); evicted() == before; {
		_, err := harness.Do(t, time.Minute, addr, "EVAL", script, "0", fmt.Sprint(time.Now().UnixNano()))
		if err != nil && strings.Contains(err.Error(), "OOM") {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func TestFullCacheSwitchesSites(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	policies := strings.Fields("noeviction volatile-lru allkeys-lru volatile-lfu volatile-ttl volatile-random allkeys-lfu allkeys-random")
	for _, policy := range sized(policies[:3], policies) {
		t.Run(policy, func(t *testing.T) {
			harness.Parallel(t)
			a, b := startBarePair(t, 1, 1)
			server := redistest.Start(t, "--repl-diskless-sync-delay", "0")
			for _, addr := range []string{a.addrs[0], b.addrs[0], server.Addr} {
				harness.MustDo(t, addr, "CONFIG", "SET", "maxmemory", "8mb", "maxmemory-policy", policy)
			}
			overfill(t, a.addrs[0])
			b.send(protocol.SiteRequest{Action: protocol.SiteFollow, From: a.act(protocol.SiteGet), Peer: b.act(protocol.SiteGet).Peer, Replace: true})
			for range 2 {
				b.awaitReady(protocol.SiteFollowing)
				a.awaitReady(protocol.SitePrimary)
				b.act(protocol.SiteAsk)
				b.awaitReady(protocol.SitePrimary)
				a, b = b, a
				overfill(t, a.addrs[0]) // the same keys may leave room here, and the full standby is then rightly an obstacle
				b.awaitReady(protocol.SiteFollowing)
			}

			overfill(t, server.Addr)
			b.send(protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{server.Addr}}, Replace: true})
			b.awaitReady(protocol.SiteFollowing)
			b.awaitReply("OK", "CONFIG", "SET", "maxmemory", "4mb")
			b.await("half the memory is an obstacle", func(r protocol.SiteReport) bool { return strings.Contains(r.Obstacle, "exceeds maxmemory") })
		})
	}
}

func TestFullCacheMovesInAndBack(t *testing.T) {
	if !*full {
		t.Skip("needs -standby.full")
	}
	for _, policy := range []string{"noeviction", "volatile-lru", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			m := startMove(t, "maxmemory 12mb\nmaxmemory-policy "+policy)
			old, endpoint := m.server.Addr, m.group.Proxy()
			m.await(endpoint, "CONFIG SET maxmemory 12mb maxmemory-policy "+policy, "OK")
			overfill(t, old)
			m.run("follow "+old, 0, "is following")
			m.run("promote", 0, "")
			overfill(t, endpoint)
			_, refusal, _ := harness.Execute(t, time.Minute, m.args("promote --back")...)
			if strings.Contains(refusal, "CONFIG SET maxmemory") { // the same keys may take more room in the server
				m.await(old, "CONFIG SET maxmemory 20mb", "OK")
				m.await(endpoint, "CONFIG SET maxmemory 20mb", "OK")
			}
			m.run("promote --back", 0, "")
			overfill(t, old)
			m.run("promote", 0, "")
			if keys := harness.MustDo(t, endpoint, "DBSIZE"); len(keys) < 4 {
				t.Errorf("only %s keys are left", keys)
			}
		})
	}
}

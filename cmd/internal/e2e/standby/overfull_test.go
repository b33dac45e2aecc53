package standby

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// The source compresses its list, which therefore takes more memory at the standby.
func TestEqualLimitsDoNotExcuseEveryExcess(t *testing.T) {
	if !*full {
		t.Skip("needs -standby.full")
	}
	harness.Parallel(t)
	for _, c := range []struct {
		policy          string
		sourcePercent   int64
		compressedBytes int
	}{{"allkeys-lru", 60, 20 << 20}, {"noeviction", 96, 1 << 20}, {"noeviction", 101, 20 << 20}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			harness.Parallel(t)
			_, b := startBarePair(t, 1, 1)
			server := redistest.Start(t, "--repl-diskless-sync-delay", "0", "--list-compress-depth", "1").Addr
			harness.MustDo(t, server, "SETRANGE", "text", "8000000", "v")
			harness.MustDo(t, server, "EVAL", "for i = 1, ARGV[1] / 1000 do redis.call('rpush', 'list', string.rep('v', 1000)) end return 1", "0", fmt.Sprint(c.compressedBytes))
			b.send(protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{server}}, Replace: true})
			b.awaitReady(protocol.SiteFollowing)
			limit := fmt.Sprint(resp.ParseInfo(harness.MustDo(t, server, "INFO", "memory")).Int("used_memory") * 100 / c.sourcePercent)
			harness.MustDo(t, server, "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", c.policy)
			b.awaitReply("OK", "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", c.policy)
			polls := func() int64 {
				return resp.ParseInfo(harness.MustDo(t, server, "INFO", "commandstats")).Sub("cmdstat_info").Int("calls")
			}
			enough := polls() + 6
			b.await("the standby knows the source's limit", func(protocol.SiteReport) bool { enough++; return polls() >= enough })
			b.await("the excess is an obstacle", func(r protocol.SiteReport) bool { return strings.Contains(r.Obstacle, "exceeds maxmemory") })
		})
	}
}

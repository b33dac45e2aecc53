package tables

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// However a transaction or script interleaves its writes, a consumer that gets nothing runs its command at most twice:
// for the batch, and for what the other consumers have changed. The node counts each stream that a command looks up.
func TestBatchRunsEachBlockedCommandOnce(t *testing.T) {
	const consumers, writes = 30, 300
	batches := map[string]func(keys []string) string{
		"transaction": func(keys []string) string { return "MULTI\n" + each("XADD %s * job 1")(keys) + "EXEC" },
		"script":      all(`EVAL "for _, key in ipairs(ARGV) do redis.call('xadd', key, '*', 'job', 1) end" 0 %s`),
	}
	waits := map[string]string{"XREADGROUP GROUP g c": " >", "XREAD": " 99999999999999-0"}
	random := rand.New(rand.NewPCG(*seed, 0))
	for name, batch := range batches {
		for command, id := range waits {
			for _, streams := range []int{1, 2, 20} {
				t.Run(fmt.Sprint(name, "/", command, "/", streams), func(t *testing.T) {
					s := start(t, false)
					defer s.close()
					var keys, written []string
					for i := range streams {
						keys = append(keys, fmt.Sprint("s", i))
					}
					for range writes {
						written = append(written, keys[random.IntN(streams)])
					}
					s.admin.do(each("XGROUP CREATE %s g $ MKSTREAM")(keys))
					for i := range consumers {
						s.clients[i] = s.dial()
						s.clients[i].send(command + " BLOCK 0 STREAMS " + strings.Join(keys, " ") + strings.Repeat(id, streams))
					}
					s.awaitBlocked()
					lookups := func() int { return s.info("stats")["keyspace_hits"] }
					perRound := lookups()
					s.admin.do(batch(written))
					if got := lookups() - perRound; got == 0 || got > 2*perRound {
						t.Errorf("the batch causes %d lookups, and running each command once %d", got, perRound)
					}
				})
			}
		}
	}
}

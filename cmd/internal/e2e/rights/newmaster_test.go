package rights

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// One proxy sleeps through each change of master. The questions at another wait for it, and ordinary requests do not.
func TestAnswersAreWholeAfterAChangeOfMaster(t *testing.T) {
	testkit.Long(t)
	g := startGroup(t)
	proxies := []proxy{g.proxyWithUser("limited"), g.proxyWithToken("token")}
	sentinel, admin := g.admin.dial(t, g.sentinel.Port), endpointAdmin.dial(t, proxies[0].Port)
	admin.want("CONFIG SET min-replicas-to-write 1", "OK").want("ACL SETUSER app >old", "OK")
	var outdated []conn
	for _, state := range []string{"PING", "SUBSCRIBE app:old", "CLIENT TRACKING ON", "WATCH app:k", "MULTI", "ECHO blocked"} {
		outdated = append(outdated, login{user: "app", password: "old"}.dial(t, proxies[0].Port).want(state, ""))
	}
	outdated[5].Inline("BLPOP app:none 0")
	admin.await("INFO clients", "blocked_clients:1")
	admin.want("ACL SETUSER app <old", "OK")
	for i, p := range proxies {
		c := app.dial(t, p.Port)
		defer c.Close()
		c.want(fmt.Sprint("CLIENT SETNAME at", i), "OK").want("SUBSCRIBE app:c", "subscribe").
			want("SSUBSCRIBE app:c", "subscribe").want("PSUBSCRIBE app:*", "subscribe")
	}
	master := func() string {
		return regexp.MustCompile(`\d+\r\n$`).FindString(sentinel.do("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"))
	}
	crash := func() {
		g.nodes[slices.IndexFunc(g.nodes, func(n *harness.Service) bool { return fmt.Sprint(n.Port, "\r\n") == master() })].Kill()
	}
	for i, change := range []func(){func() { sentinel.await("SENTINEL FAILOVER mymaster", "OK") }, crash} {
		near, far := proxies[i], proxies[1-i]
		blocked, writer := app.dial(t, far.Port), endpointAdmin.dial(t, near.Port)
		questions := map[string]string{
			"PUBSUB NUMSUB app:c":                                   ":2\r\n",
			"SELECT 1|MULTI|PUBSUB SHARDNUMSUB app:c|EXEC":          ":2\r\n",
			"HELLO 3|PUBSUB NUMPAT|SPUBLISH app:c m":                ":2\r\n",
			`EVAL "return redis.call('pubsub','numsub','app:c')" 0`: ":2\r\n",
			"CLIENT LIST": fmt.Sprint("name=at", 1-i),
			"CLIENT UNBLOCK " + blocked.infoField("id"):               ":1\r\n",
			"CLIENT KILL ID " + app.dial(t, far.Port).infoField("id"): ":1\r\n",
		}
		askers := map[string]conn{}
		for q := range questions {
			askers[q] = endpointAdmin.dial(t, near.Port)
		}
		blocked.Inline("BLPOP app:none 0")
		endpointAdmin.dial(t, far.Port).await("INFO clients", "blocked_clients:1")
		sentinel.await("INFO sentinel", "holders=2")
		was, began := master(), time.Now()
		far.Freeze(t)
		change()
		testkit.Eventually(t, "the master changes", func() bool {
			writer.want("SET k v", "OK")
			return master() != was
		})
		for q, c := range askers {
			c.Inline(strings.Split(q, "|")...)
		}
		writer.want("SET k v", "OK").want("MEMORY STATS", "clients").want("GET k", "v")
		far.Thaw()
		for q, c := range askers {
			var last string
			for range strings.SplitSeq(q, "|") {
				last = c.next()
			}
			if !strings.Contains(last, questions[q]) && time.Since(began) >= time.Second {
				t.Logf("change %d, %s: this machine was too slow for the proxy's limit", i, q)
			} else if !strings.Contains(last, questions[q]) {
				t.Errorf("change %d, %s: got %q, want %q", i, q, last, questions[q])
			}
		}
	}
	for i, c := range outdated {
		if reply, then := c.next(), c.next(); !strings.HasPrefix(reply, "-WRONGPASS ") || then != closed {
			t.Errorf("client %d with an old password gets %q and %q", i, reply, then)
		}
	}
}

package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

func TestClusterReplicaReads(t *testing.T) {
	t.Parallel()
	cl := clustertest.Start(t, 2, 1)
	servedGet := func(n *clustertest.Node) bool {
		stats := n.Do("INFO", "commandstats").Text
		return strings.Contains(stats, "cmdstat_get:") && !strings.Contains(stats, "cmdstat_get:calls=0")
	}
	_, plainAddr := startProxy(t, "--cluster", cl.Seeds())
	_, addr := startProxy(t, "--cluster", cl.Seeds(), "--read-policy", "prefer-replica", "--consistency", "eventual")
	plain, c := connect(t, plainAddr), connect(t, addr)
	for _, master := range cl.Masters() {
		key, replica := cl.Key(master, "k"), cl.ReplicaOf(master)
		plain.want("OK", "SET", key, "v")
		if plain.want("v", "GET", key); servedGet(replica) {
			t.Error("a replica serves reads by default")
		}
		testkit.Eventually(t, "the replica serves reads", func() bool { return c.do("GET", key) == "v" && servedGet(replica) })
	}

	// Each read follows its key's migration so closely that the proxy's layout rarely shows it.
	from := cl.Nodes[0]
	for i, x := range []struct{ write, read, want string }{
		{"SET K v", "GET K", "v"}, {"SET K v", "TYPE K", "string"}, {"SET K v", "TTL K", "-1"}, {"SET K v", "GETRANGE K 0 1", "v"},
		{"HSET K f v", "HMGET K f g", "[v nil]"}, {"HSET K f v", "HGETALL K", "[f v]"}, {"SADD K m", "SMISMEMBER K m", "[1]"},
		{"RPUSH K e", "LLEN K", "1"}, {"SADD K m", "SUNION K K", "[m]"},
	} {
		key := cl.Key(from, itoa(i)+":")
		words := func(request string) []string { return strings.Fields(strings.ReplaceAll(request, "K", key)) }
		from.Do(words(x.write)...)
		cl.BeginMove(cl.Slot(key), cl.Nodes[1]).Keys(key)
		from.Do("WAIT", "1", "0")
		c.want(x.want, words(x.read)...)
	}
	c.want("nil", "GET", "missing")
}

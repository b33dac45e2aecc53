package engine

import (
	"net"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
)

// awaitReplyWith repeats a request until its reply contains the given text.
func awaitReplyWith(c *conn, part string, args ...string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the reply contains "+part, func() bool { return strings.Contains(c.do(args...), part) })
}

func TestClusterSeedErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	for advice, args := range map[string][]string{
		"is not a cluster node":         nil,
		"create the cluster":            {"--cluster-enabled", "yes"},
		"check auth-user and auth-pass": {"--requirepass", "secret"},
		"+cluster|nodes":                {"--user", "default", "on", "nopass", "+get"},
	} {
		_, addr := startProxy(t, "--cluster", redistest.Start(t, args...).Addr, "--hold-timeout", "10ms")
		awaitReplyWith(connect(t, addr), advice, "GET", "k")
	}
}

// The proxy and its successor follow a cluster whose only seed has died, also after a node of another
// cluster has taken the seed's address.
func TestClusterOutlivesItsSeed(t *testing.T) {
	t.Parallel()
	cl := clustertest.Start(t, 2, 1)
	seed, replica := cl.Nodes[0], cl.ReplicaOf(cl.Nodes[0])
	key := cl.Key(seed, "k")
	p, addr := startProxy(t, "--cluster", seed.Addr, "--hold-timeout", "60s")
	c := connect(t, addr)
	c.want("nil", "GET", key)

	seed.Kill()
	stranger := connect(t, redistest.StartAt(t, seed.Addr, "--cluster-enabled", "yes", "--cluster-port", itoa(freeport.Port(t))).Addr)
	stranger.want("OK", "CLUSTER", "SET-CONFIG-EPOCH", "99")
	stranger.want("OK", "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	c.Send("GET", key)
	c.flush()
	testkit.Eventually(t, "the proxy refuses the other cluster", func() bool {
		return p.source.IsOtherCluster(seed.Addr) && strings.Contains(stranger.do("INFO", "commandstats"), "cluster|myid")
	})
	cl.Promote(replica)
	if got := c.receive(); got != "nil" {
		t.Errorf("the held request got %s", got)
	}
	replace(t, p, addr, "--cluster", seed.Addr)
	c.want("1", "INCR", key)
	if got := replica.Do("GET", key).Text; got != "1" || strings.Contains(stranger.do("INFO", "commandstats"), "cmdstat_get:") {
		t.Errorf("the new master has %q, or the other cluster got a request", got)
	}

	_, addr = startProxy(t, "--cluster", cl.Seeds())
	connect(t, addr).want("1", "GET", key)
}

// The nodes announce a host name and their plain ports, which the address map turns into their TLS ports.
func TestClusterWithAddressMapUsersAndTLS(t *testing.T) {
	t.Parallel()
	file := selfsigned.File(t, "cluster")
	files := []string{"--tls-cert-file", file, "--tls-key-file", file, "--tls-ca-cert-file", file}
	cl := clustertest.Start(t, 2, 0, append(files, "--requirepass", "secret",
		"--cluster-announce-hostname", "localhost", "--cluster-preferred-endpoint-type", "hostname")...)
	var seed, entries string
	for _, n := range cl.Nodes {
		port := itoa(freeport.Port(t))
		n.Do("CONFIG", "SET", "tls-port", port)
		seed = net.JoinHostPort(n.Host, port)
		entries += " localhost:" + n.Port + "=" + seed
	}
	cl.Each(strings.Fields("ACL SETUSER proxy on >p +cluster|nodes +cluster|slots +cluster|myid +role +info +ping +client|id +acl|getuser")...)
	cl.Each(strings.Fields("ACL SETUSER app on >a ~app* +@read +@write +asking")...)
	_, addr := startProxy(t, append(files, "--cluster", seed, "--cluster-address-map", entries,
		"--tls-replication", "yes", "--auth-user", "proxy", "--auth-pass", "p")...)

	c := connect(t, addr)
	refused := func(code string, args ...string) {
		t.Helper()
		if got := c.do(args...); !strings.HasPrefix(got, code) {
			t.Errorf("%v: got %s, want %s", args, got, code)
		}
	}
	refused("-NOAUTH", "GET", "app")
	refused("-WRONGPASS", "AUTH", "app", "wrong")
	c.want("OK", "AUTH", "app", "a")
	for _, n := range cl.Nodes {
		c.want("1", "INCR", cl.Key(n, "app"))
		refused("-NOPERM", "GET", cl.Key(n, "other"))
	}
	key := cl.Key(cl.Nodes[0], "app")
	move := cl.BeginMove(cl.Slot(key), cl.Nodes[1])
	move.Keys(key)
	c.want("2", "INCR", key)
	move.Finish()
	c.want("3", "INCR", key)

	// The user is deleted at the node that its request is redirected to.
	key = cl.Key(cl.Nodes[0], "app")
	cl.BeginMove(cl.Slot(key), cl.Nodes[1])
	cl.Nodes[1].Do("ACL", "DELUSER", "app")
	if v, _ := c.Do(c.ctx, "GET", key); c.Broken() == nil && !strings.HasPrefix(v.Text, "WRONGPASS") {
		t.Errorf("got %s, want the node's error or a closed connection", text(v))
	}
}

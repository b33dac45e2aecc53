package election

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

// CONFIG SET changes this sentinel alone; what it is called by, the others learn.
func TestConfig(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(c *cluster) {
		c.adjust = func(cfg *conf.SentinelConfig) { cfg.LogLevel = "notice" }
	})
	c.stable()
	for _, r := range []struct{ request, want string }{
		{"CONFIG", "ERR wrong number of arguments for 'sentinel|config' command"},
		{"CONFIG GET", "ERR wrong number of arguments for 'sentinel|config' command"},
		{"CONFIG SET loglevel", "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...]/ SET <param> <value> [<param> <value> ...] are supported."},
		{"CONFIG GET nosuch", ""},
		{"CONFIG GET *-IP LogLevel *ip", "announce-ip 127.0.0.1 loglevel notice"},
		{"CONFIG SET loglevel notice nosuch 1", "ERR Invalid argument 'nosuch' to SENTINEL CONFIG SET"},
		{"CONFIG SET loglevel notice LOGLEVEL debug", "ERR Duplicate argument 'LOGLEVEL' to SENTINEL CONFIG SET"},
		{"CONFIG SET loglevel notice announce-port", "ERR Missing argument 'announce-port' value"},
		{"CONFIG SET announce-ip 10.0.0.1 LogLevel x", "ERR Invalid value 'x' to SENTINEL CONFIG SET 'LogLevel'"},
		{"CONFIG SET announce-port 65536", "ERR Invalid value '65536' to SENTINEL CONFIG SET 'announce-port'"},
		{"CONFIG SET resolve-hostnames maybe", "ERR Invalid value 'maybe' to SENTINEL CONFIG SET 'resolve-hostnames'"},
		{"CONFIG SET announce-hostnames no", "OK"},
		{"CONFIG SET announce-hostnames yes resolve-hostnames no LOGLEVEL Warning sentinel-user u sentinel-pass p", "OK"},
		{"CONFIG GET *", "resolve-hostnames no announce-hostnames yes announce-ip 127.0.0.1 announce-port 0 sentinel-user u sentinel-pass p loglevel warning"},
	} {
		v, err := c.do("s1", append([]string{"SENTINEL"}, strings.Fields(r.request)...)...)
		if got := show(v); got != r.want && (err == nil || err.Error() != r.want) {
			t.Errorf("%s\n got %s\nwant %s", r.request, got, r.want)
		}
	}
	if v, err := c.do("s2", "SENTINEL", "CONFIG", "GET", "loglevel"); err != nil || show(v) == "loglevel warning" {
		t.Errorf("another sentinel took the change too: %s, %v", show(v), err)
	}
	if v, err := c.do("s1", "SENTINEL", "CONFIG", "SET", "announce-ip", "127.0.0.2", "sentinel-user", "", "sentinel-pass", ""); err != nil || v.Text != "OK" {
		t.Fatal(v.Text, err)
	}
	testkit.Eventually(t, "the others to know the new address", func() bool {
		return strings.HasPrefix(c.sentinels["s3"].machine.State().Sentinels["s1"].Addr, "127.0.0.2:")
	})
}

// Another password for the sentinels is used from the next request on.
func TestPeersLogInAnew(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, quiet)
	c.stable()
	leader := c.leader()
	heard := func() bool {
		v, err := doAt(leader.Addr(), "SENTINEL", "CKQUORUM", "mymaster")
		return err == nil && strings.HasPrefix(v.Text, "OK 3")
	}
	testkit.Eventually(t, "the others to be heard", heard)
	before := leader.server.Accepted()
	for _, s := range c.sentinels {
		if _, err := doAt(s.Addr(), "SENTINEL", "CONFIG", "SET", "sentinel-pass", "p"); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "both others to have connected again", func() bool { return leader.server.Accepted() >= before+3 })
	testkit.Eventually(t, "the others to be heard", heard)
}

// The bounds of SENTINEL SET are those of the file.
func TestSetAndFileAgree(t *testing.T) {
	now := group.Settings{Lease: 2e9}
	takes := func(option, text string) bool {
		_, err := now.With([]group.Option{{Name: option, Value: text}})
		return err == nil
	}
	known := 0
	for _, d := range conf.Directives(conf.Sentinel) {
		option, ours := strings.CutPrefix(d.Name, "monitor.")
		if !ours || !takes(option, d.Default) {
			continue
		}
		known++
		for _, text := range append(d.Enum, "-1", "0", "1", "16", "17", "149", "150", "60000", "60001", "2147483647", "2147483648", "9223372036854", "yes", "x") {
			if d.Type == conf.String {
				continue
			}
			if _, err := d.Parse(text, nil); (err == nil) != takes(option, text) {
				t.Errorf("%s %s: the file says %v", option, text, err)
			}
		}
	}
	if known != 12 {
		t.Errorf("%d options of the file can be set", known)
	}
}

package operations

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

type typedAddress struct {
	host, port string
	valid      bool
}

// typedAddresses are spellings of an unused loopback address, as people and scripts produce them.
func typedAddresses(t *testing.T) []typedAddress {
	port := strconv.Itoa(freeport.Port(t))
	all := []typedAddress{{"127.0.0.1", port, true}, {"::1", port, true}, {"localhost", port, true}, {"127.0.0.1", "+" + port, false}}
	for _, host := range []string{"[::1]", "localhost:" + port, " localhost", "localhost\n", "localhost\r\nrole:x", `"localhost"`, "localhost,port=1", "::1%a b", "\ufefflocalhost", "\xff"} {
		all = append(all, typedAddress{host, port, false})
	}
	return all
}

func okIf(valid bool) string {
	if valid {
		return "OK"
	}
	return "ERR"
}

// A node refuses an address, or writes it so that the next start reads the same.
func TestNodeAddressesSurviveARewrite(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, name := range []string{"redis.conf", "node.toml"} {
		file := fileForm{}.write(t, t.TempDir(), name, "")
		node := startWithFiles(t, "node", t.TempDir(), file)
		for _, a := range typedAddresses(t) {
			node.expect(okIf(a.valid), "REPLICAOF", a.host, a.port)
			node.expect(okIf(a.valid), "CONFIG", "SET", "replica-announce-ip", a.host, "replica-announce-port", a.port)
			node.expect(okIf(a.valid || a.host == "127.0.0.1"), "REPLCONF", "ip-address", a.host)
			node.expect("OK", "CONFIG", "REWRITE")
			next, err := conf.Load[conf.NodeConfig](file, nil)
			harness.Must(t, err)
			if c := next.Config(); a.valid && (c.ReplicaOf != net.JoinHostPort(a.host, a.port) || c.ReplicaAnnounceIP != a.host) {
				t.Errorf("%v became %q", a, contentOf(t, file))
			}
		}
	}
}

// A sentinel refuses a value, or has the same one after a restart.
func TestSentinelValuesSurviveARestart(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, name := range []string{"sentinel.conf", "sentinel.toml"} {
		file := fileForm{}.write(t, t.TempDir(), name, "")
		sentinel := startWithFiles(t, "sentinel", t.TempDir(), file, "--deny-scripts-reconfig", "no")
		addresses := typedAddresses(t)
		harness.AwaitDo(t, 20*time.Second, sentinel.addr, "SENTINEL", "MONITOR", "m", "127.0.0.1", strconv.Itoa(freeport.Port(t)), "1") // fails until the sentinel leads
		masters := map[string]string{}
		for i, a := range addresses {
			group := fmt.Sprint("g.", i)
			sentinel.expect(okIf(a.valid), "SENTINEL", "MONITOR", group, a.host, a.port, "1")
			sentinel.expect(okIf(a.valid), "SENTINEL", "CONFIG", "SET", "announce-ip", a.host, "announce-port", a.port)
			if a.valid {
				masters[group] = net.JoinHostPort(a.host, a.port)
			} else {
				sentinel.expect("invalid address", "SENTINEL", "RAFT", "ADD", "s2", net.JoinHostPort(a.host, a.port))
			}
		}
		const awkward = " \"a\" 'b' \\ # \r\n\u00a0\xfc"
		script := fileForm{}.write(t, t.TempDir(), awkward, "#!/bin/sh\n")
		harness.Must(t, os.Chmod(script, 0o700))
		sentinel.expect("OK", "SENTINEL", "SET", "m", "client-reconfig-script", script)
		sentinel.expect("UTF-8", "SENTINEL", "SET", "m", "auth-pass", awkward)
		sentinel.expect("OK", "SENTINEL", "CONFIG", "SET", "sentinel-user", awkward)
		harness.Await(t, 20*time.Second, "the file has the groups", func() error {
			next, err := conf.Load[conf.SentinelConfig](file, sentinel.args[3:])
			harness.Must(t, err)
			for name, master := range masters {
				if !slices.ContainsFunc(next.Config().Monitors, func(m conf.Monitor) bool { return m.Name == name && m.Master == master }) {
					return fmt.Errorf("%s is missing", name)
				}
			}
			return nil
		})
		sentinel.stop()
		sentinel.start() // fails if the script's name has changed
		sentinel.expect(awkward, "SENTINEL", "CONFIG", "GET", "sentinel-user")
	}
}

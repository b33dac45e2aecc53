package chaos

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/view"
)

// Every node returns at a new IP address, and the name server keeps answering with the old ones. Sentinels,
// replicas, the proxy and status find the nodes all the same, and there is no series of failovers.
func TestNodesMoveWhileNamesAreStale(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		harness.ServeNames(t, "127.0.0.1", func(_ netip.Addr, name string) netip.Addr {
			if name[0] == 'n' {
				return netip.MustParseAddr("127.0.1." + name[1:2])
			}
			return netip.MustParseAddr("127.0.0.1")
		})
		dirs, nodes := map[string]string{}, map[string]*harness.Daemon{}
		startNode := func(n, ip string) {
			nodes[n] = startNamedComponent(t, "node", 7000, "--bind", ip, "--dir", dirs[n], "--protected-mode", "no",
				"--managed", "yes", "--appendonly", "yes", "--replica-announce-ip", "n"+n+".test")
		}
		stopNode := func(n string) {
			harness.Await(t, time.Minute, "node "+n+" knows its sentinels", func() error {
				_, err := os.Stat(filepath.Join(dirs[n], "sentinels"))
				return err
			})
			nodes[n].Shutdown()
		}
		const m = "--monitor.g."
		var sentinels []string
		for i, n := range []string{"1", "2", "3"} {
			dirs[n] = t.TempDir()
			startNode(n, "127.0.1."+n)
			startNamedComponent(t, "sentinel", 7101+i, "--raft.id", n, "--raft.members", "1=127.0.0.1:7201 2=127.0.0.1:7202 3=127.0.0.1:7203",
				m+"master", "n1.test:7000", m+"replicas", "n2.test:7000 n3.test:7000", m+"quorum", "2", m+"write-acks-policy", "strict")
			sentinels = append(sentinels, harness.Local(7101+i))
		}
		startNamedComponent(t, "proxy", 7300, "--group", "g", "--sentinels", strings.Join(sentinels, " "), "--hold-timeout", "60s")
		awaitWhole := func(what string) (epoch uint64) {
			harness.Await(t, 40*time.Second, what, func() error {
				for _, addr := range sentinels {
					if v, _ := harness.Do(t, time.Second, addr, "SENTINEL", "REPLICAS", "g"); len(v.Elems) != 2 || strings.Contains(harness.Flatten(v), "disconnected") {
						return fmt.Errorf("%s lists %s", addr, harness.Flatten(v))
					}
				}
				if v, err := harness.Do(t, time.Minute, harness.Local(7300), "INFO", "replication"); strings.Count(v.Text, "state=online") != 2 {
					return fmt.Errorf("the master says %q, %v", v.Text, err)
				}
				topo, err := view.AskTopology(t.Context(), sentinels, "g")
				if err == nil && len(topo.Replicas) != 2 {
					t.Fatalf("the group has lost or gained a node: %+v", topo)
				}
				if err == nil && !(topo.Serves() && topo.Replicas[0].Up && topo.Replicas[1].Up) {
					return fmt.Errorf("the topology is %+v", topo)
				}
				if err == nil {
					epoch, err = topo.Epoch, view.Whole(t.Context(), "g", view.Members(topo), sentinels, nil)
				}
				return err
			})
			return epoch
		}
		before := awaitWhole("the group starts")
		for count, moves := range []map[string]string{
			{"3": "4", "2": "3"}, // node 2 takes the address that node 3 has left
			{"1": "2"},           // the master moves
			{"3": "3", "2": "4"}, // node 3 returns to the address that DNS has, and its redirect leads to node 2
		} {
			for _, n := range slices.Sorted(maps.Keys(moves)) {
				stopNode(n)
			}
			for n, to := range moves {
				startNode(n, "127.0.1."+to)
			}
			awaitWhole(fmt.Sprint("the nodes are found after the moves ", moves))
			if got := harness.MustDo(t, harness.Local(7300), "INCR", "moves"); got != strconv.Itoa(count+1) {
				t.Fatalf("INCR answered %q", got)
			}
		}
		if got := harness.MustDo(t, sentinels[0], "HOLDFAST", "WATCH", "g"); strings.Contains(got, "redirects") {
			t.Errorf("a watcher that has declared nothing got %s", got)
		}
		if epochs := awaitWhole("the group is whole") - before; epochs > 10 { // 2 or 3, because the master stops twice; without the backoff, hundreds
			t.Errorf("%d new epochs", epochs)
		}
	})
}

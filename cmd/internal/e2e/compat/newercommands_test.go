package compat

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A new node and the endpoint of a new group answer the commands that Redis 8 and Valkey 9 share.
func TestCommandsOfNewerServers(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for name, addr := range map[string]string{"node": startComparedNode(t), "group": harness.StartCluster(t, "--hold-timeout 60s --write-acks-timeout 60s").Proxy()} {
		server := dialRaw(t, addr)
		for _, step := range [][2]string{
			{"HSET h a 1 b 2", `2`},
			{"HEXPIRE h 10000 FIELDS 2 a none", `[1 -2]`},
			{"HPEXPIRE h 100000 NX FIELDS 1 a", `[0]`},
			{"HEXPIREAT h 3000000000 FIELDS 1 a", `[1]`},
			{"HPEXPIREAT h 4000000000000 GT FIELDS 1 a", `[1]`},
			{"HEXPIRETIME h FIELDS 1 a", `[4000000000]`},
			{"HPEXPIRETIME h FIELDS 1 a", `[4000000000000]`},
			{"HPERSIST h FIELDS 2 a b", `[1 -1]`},
			{"HTTL h FIELDS 1 a", `[-1]`},
			{"HPTTL h FIELDS 1 none", `[-2]`},
			{"HSETEX h EX 10000 FIELDS 1 c 3", `1`},
			{"HGETEX h PERSIST FIELDS 1 c", `["3"]`},
			{"HGETDEL h FIELDS 2 b c", `["2" "3"]`},
			{"HSCAN h 0 NOVALUES", `["0" ["a"]]`},
			{"MSETEX 1 s v EX 10000", `1`},
			{"SET s w IFEQ other", `nil`},
			{"SET s w IFEQ v", `"OK"`},
			{"XADD x 1-1 f v", `"1-1"`},
			{"XREAD STREAMS x +", `[["x" [["1-1" ["f" "v"]]]]]`},
			{"CLIENT KILL MAXAGE 1000000000", `0`},
			{"EVAL return(type(os.clock())) 0", `"number"`},
		} {
			if got := printed(server.ask(strings.Fields(step[0])...)); got != step[1] {
				t.Errorf("%s: %s: got %s, want %s", name, step[0], got, step[1])
			}
		}
	}
}

package compat

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// TestAnswersAsRedisThroughACluster compares a proxy in front of three masters and three replicas with one
// redis-server. In half of the rounds all keys share a hash tag. In the others the keys are spread over the shards.
func TestAnswersAsRedisThroughACluster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := clustertest.Start(t, 3, 1, "--hz", "100")
	d := newDiffer(t, harness.StartServer(t, exec.Command(harness.Program(), "proxy", "--cluster", c.Seeds(), "--cluster-split", "yes", "--admin", "", "--hold-timeout", "60s")))
	d.cluster, d.permitted, d.mostUnequal = true, clusterDifferences, mostUnequalInCluster
	for _, key := range []string{"a", "b", "c"} { // one key of each shard
		if got := d.node.ask("ZDIFF", "1.5", key).Text; !strings.HasPrefix(got, "ERR ") {
			t.Errorf("an invalid number of keys gets %q", got)
		}
	}
	d.run(*differCommands / 4)
}

// mostUnequalInCluster is the share of a cluster's replies that may differ.
const mostUnequalInCluster = 0.001

const rememberedScript = "the proxy also remembers the script of an EVAL that the node has refused"

// clusterDifferences lists how the replies of a cluster may differ.
var clusterDifferences = append([]difference{
	{command: "", want: "-", got: "-CROSSSLOT ", reason: "a node looks for keys even in a malformed request"},
	{command: "", want: "-NOSCRIPT ", got: ":1", reason: rememberedScript},
	{command: "script|exists", want: "*", got: "*", reason: rememberedScript},
}, knownDifferences...)

// compareValues compares the digest of every key, because the digests of shards do not add up to that of one server.
func (d *differ) compareValues() {
	requests := [][]string{{"KEYS", "*"}}
	for _, key := range d.reference.ask("KEYS", "*").Strings() {
		requests = append(requests, []string{"DEBUG", "DIGEST-VALUE", key})
	}
	want, got := d.reference.pipeline(requests), d.node.pipeline(requests)
	for i, request := range requests {
		if !equal(strings.ToLower(request[0]), request, want[i], got[i]) {
			d.t.Errorf("after round %d: %q: got %q, want %q", d.rounds, request, got[i], want[i])
		}
	}
}

// adapt returns the request to send in place of a generated one, or nil to leave it out.
func (d *differ) adapt(words []string) []string {
	switch {
	case !d.cluster:
		return words
	case d.rounds/2%2 == 0:
		return forCluster(words, "")
	}
	return forCluster(words, fmt.Sprintf("{%d}", d.rounds))
}

// forCluster puts tag in front of every key. It returns nil for a request whose reply must differ in a cluster.
func forCluster(words []string, tag string) []string {
	var args [][]byte
	for _, w := range words {
		args = append(args, []byte(w))
	}
	cmd := command.Find(args)
	if cmd == nil || !cmd.ArityOK(len(args)) {
		return words
	}
	keys := map[string]bool{}
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		words[i] = tag + string(args[i])
		keys[words[i]] = true
	})
	has := func(option string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, option) })
	}
	split := slices.Contains([]string{"mget", "mset", "del", "unlink", "exists", "touch"}, cmd.Full)
	switch {
	case tag == "" && len(keys) > 1 && !split,
		cmd.Full == "wait", // the reference has no replica to count
		cmd.Full == "move", cmd.Full == "copy" && has("DB"),
		strings.HasPrefix(cmd.Full, "sort") && (has("BY") || has("GET")):
		return nil
	}
	return words
}

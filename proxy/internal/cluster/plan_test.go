package cluster

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/proxy/internal/route"
)

// A keyless command without a plan goes to any one master. This test forces that decision to be made for
// each command that is added.
func TestEveryKeylessCommandIsDecided(t *testing.T) {
	sameOnEveryMaster := strings.Fields(`time lolwut pfselftest command function|list function|dump module|list
		acl|cat acl|dryrun acl|genpass acl|getuser acl|list acl|users acl|whoami`)
	withOwnHandler := strings.Fields(`scan publish spublish pubsub|channels pubsub|numpat pubsub|numsub`)
	listed := slices.Concat(sameOnEveryMaster, withOwnHandler)
	for _, parent := range command.All {
		for _, cmd := range append([]*command.Command{parent}, parent.Subs...) {
			forwarded := slices.Contains([]route.Class{route.Write, route.Read, route.Scan, route.MasterRead, route.Users}, route.ClassOf(cmd))
			if !forwarded || cmd.HasKeys() || cmd.Subs != nil || cmd.Name == "help" {
				continue
			}
			if HasPlan(cmd) == (slices.Contains(listed, cmd.Full) || slices.Contains(listed, parent.Name)) {
				t.Errorf("%s must either have a plan or be listed in this test", cmd.Full)
			}
		}
	}
	for name := range plans {
		if command.Named(name) == nil {
			t.Errorf("there is a plan for the unknown command %s", name)
		}
	}
}

func TestMergedReplies(t *testing.T) {
	for _, test := range []struct{ request, replies, want string }{
		{"DBSIZE", ":1|:2", ":3"},
		{"DBSIZE", ":1|-UNAVAILABLE x", "-UNAVAILABLE x"},
		{"INFO all", "$29\r\n# Cluster Info\r\ncluster_x:1\r\n", "$16\r\n# Cluster Info\r\n\r\n"},
		{"SCRIPT SHOW a", "-NOSCRIPT x|-UNAVAILABLE y|+source", "+source"},
		{"SCRIPT SHOW a", "-NOSCRIPT x|-UNAVAILABLE y", "-UNAVAILABLE y"},
		{"LASTSAVE", ":5|:3|:4", ":3"},
		{"FLUSHALL", "-NOPERM x|-UNAVAILABLE y", "-NOPERM x"},
		{"FLUSHALL", "-UNAVAILABLE x|+OK", "-UNKNOWN outcome of FLUSHALL"},
		{"FLUSHALL", "-UNAVAILABLE x|-UNKNOWN y", "-UNKNOWN outcome of FLUSHALL"},
		{"ACL DELUSER a", ":0|:1|:1", ":1"},
		{"SCRIPT KILL", "-NOTBUSY x|+OK|-NOTBUSY x", "+OK"},
		{"SCRIPT KILL", "+OK|-UNKILLABLE x", "-UNKILLABLE x"},
		{"SCRIPT KILL", "-NOTBUSY x|-UNAVAILABLE y", "-UNAVAILABLE y"},
		{"LATENCY GRAPH fork", "-ERR none|-ERR none", "-ERR none"},
		{"LATENCY GRAPH fork", "-ERR none|+graph", "$24\r\n# n\nERR none\n\n# n\ngraph\n"},
	} {
		args := bytes.Fields([]byte(test.request))
		var replies []Reply
		for frame := range strings.SplitSeq(test.replies, "|") {
			replies = append(replies, Reply{"n", []byte(frame + "\r\n")})
		}
		cmd := command.Find(args)
		if got := PlanOf(cmd, args).Merge(Request{Cmd: cmd, Args: strings.Fields(test.request), Proto: 2}, replies); !bytes.HasPrefix(got, []byte(test.want)) {
			t.Errorf("%s with %s: got %q, want %q", test.request, test.replies, got, test.want)
		}
	}
}

func TestLearnedCommandsFollowTheirTips(t *testing.T) {
	for _, test := range []struct{ policy, first, second, want string }{
		{"", "*0", "*1\r\n:2", "*1\r\n:2"},
		{"agg_sum", ":1", ":2", ":3"},
		{"agg_sum", "+1", "+2", "-ERR"},
		{"all_succeeded", "+OK", "-ERR x", "-UNKNOWN"},
		{"one_succeeded", "-ERR x", "+OK", "+OK"},
	} {
		cmd := &command.Command{Full: "new|sub", Arity: 2, Tips: []string{"request_policy:all_shards", "response_policy:" + test.policy}}
		plan := PlanOf(cmd, make([][]byte, 2))
		got := plan.Merge(Request{Cmd: cmd, Proto: 2}, []Reply{{"a", []byte(test.first + "\r\n")}, {"b", []byte(test.second + "\r\n")}})
		if plan.Scope != AllMasters || !bytes.HasPrefix(got, []byte(test.want)) {
			t.Errorf("%q: got scope %d and %q, want %q", test.policy, plan.Scope, got, test.want)
		}
	}
}

package cluster

import (
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/proxy/internal/aggregate"
)

var requestPolicies = map[string]Scope{"all_shards": AllMasters, "all_nodes": AllNodes}

var responsePolicies = map[string]Plan{
	"":              {merge: joinElements},
	"all_succeeded": {},
	"one_succeeded": {merge: firstSuccess, mergeErrors: true},
	"agg_sum":       {merge: ofIntegers(sum)},
	"agg_min":       {merge: ofIntegers(least)},
	"agg_max":       {merge: ofIntegers(greatest)},
}

// planOfTips returns the plan for a command that the proxy knows only from the server's description. If
// the command needs all shards and its replies cannot be merged, it is refused rather than run on one.
func planOfTips(cmd *command.Command) Plan {
	scope := requestPolicies[tip(cmd, "request_policy:")]
	if scope == Unplanned || cmd.HasKeys() || cmd.Has(command.Blocking) {
		return Plan{}
	}
	plan, ok := responsePolicies[tip(cmd, "response_policy:")]
	if !ok {
		return refuse("ERR the proxy cannot merge the nodes' replies to " + Spelled(cmd) + ": send it to each node directly")
	}
	plan.Scope, plan.Changes = scope, !cmd.Has(command.ReadOnly)
	return plan
}

func tip(cmd *command.Command, prefix string) string {
	for _, t := range cmd.Tips {
		if value, ok := strings.CutPrefix(t, prefix); ok {
			return value
		}
	}
	return ""
}

// joinElements joins arrays, sets or maps. Of other replies, the first stands for all.
func joinElements(req Request, replies []Reply) []byte {
	all := replies[0].value()
	for _, r := range replies[1:] {
		all.Elems = append(all.Elems, r.value().Elems...)
	}
	return aggregate.AppendValue(nil, req.Proto, all)
}

func firstSuccess(_ Request, replies []Reply) []byte {
	return replies[max(0, slices.IndexFunc(replies, func(r Reply) bool { return !r.Failed() }))].Frame
}

// ofIntegers guards a merger of integers against other replies, which it would take for 0.
func ofIntegers(merge merger) merger {
	return func(req Request, replies []Reply) []byte {
		if slices.ContainsFunc(replies, func(r Reply) bool { return r.Frame[0] != ':' }) {
			return []byte("-ERR the nodes have run the command, but the proxy cannot merge their replies: send it to each node directly\r\n")
		}
		return merge(req, replies)
	}
}

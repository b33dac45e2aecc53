package cluster

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/proxy/internal/route"
)

// RefusalInMulti returns the error text for a request that cannot be part of a transaction in a cluster,
// whatever its keys, or "". A transaction runs on one master, where FLUSHALL, for example, would cover one
// shard.
func RefusalInMulti(cmd *command.Command, args [][]byte) string {
	switch plan := PlanOf(cmd, args); {
	case plan.Scope == Refused:
		return plan.Refusal
	case plan.Scope == AllMasters && cmd.Name == "debug" && strings.EqualFold(string(args[1]), "sleep"): // delays only the transaction
	case cmd.Full == "scan", cmd.Full == "info", plan.Scope != Unplanned && plan.Scope != OneMaster:
		return "ERR " + Spelled(cmd) + " needs other shards of the cluster, but a transaction runs on one: send it outside MULTI"
	case route.ClassOf(cmd) == route.Tracking, cmd.Full == "wait", cmd.Full == "waitaof":
		return NotInMulti(cmd)
	case cmd.Has(command.PubSub) && cmd.HasKeys() && command.Named(cmd.Full) == nil: // Valkey would not look for its migrated keys
		return NotInMulti(cmd)
	}
	return ""
}

// NotInMulti returns the error text for a command that a cluster serves only outside a transaction.
func NotInMulti(cmd *command.Command) string {
	return "ERR " + Spelled(cmd) + " is not possible inside a transaction in a cluster: send it outside MULTI"
}

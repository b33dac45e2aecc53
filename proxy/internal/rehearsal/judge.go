package rehearsal

import (
	"bytes"
	"strings"

	"holdfast/backend/command"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/route"
)

// Reason says why a cluster would refuse a request. It is empty if a cluster would serve the request.
type Reason string

// The reasons, as they appear in metrics and INFO.
const (
	CrossSlot     Reason = "cross-slot"
	Transaction   Reason = "transaction"
	Database      Reason = "database"
	SortPattern   Reason = "sort-pattern"
	KeylessScript Reason = "keyless-script"
	Unsupported   Reason = "unsupported"
)

var advice = map[Reason]string{
	CrossSlot:     "give all its keys the same hash tag, as in {user1}:a and {user1}:b",
	Transaction:   "a transaction runs in one slot, so give its keys and the watched keys the same hash tag, and send INFO, WAIT, CLIENT TRACKING and commands for all shards outside MULTI",
	Database:      "use only database 0, with key prefixes instead of other databases",
	SortPattern:   "fetch the keys of the BY and GET patterns with separate commands",
	KeylessScript: "pass the script's keys in KEYS, so that it runs on their shard",
	Unsupported:   "the endpoint of a cluster does not offer it, so send it to a node or do without it",
}

// Advice says how to correct an application that sends cmd.
func (r Reason) Advice(cmd *command.Command) string {
	if r == CrossSlot && cluster.Splits(cmd) {
		return advice[r] + cluster.SplitAdvice
	}
	return advice[r]
}

// Refusal returns the error text for a request of cmd.
func (r Reason) Refusal(cmd *command.Command) string {
	code := "ERR"
	if r == CrossSlot || r == Transaction && cmd.HasKeys() {
		code = "CROSSSLOT"
	}
	return code + " cluster-rehearsal refuses this " + spell(cmd.Full) + ": " + r.Advice(cmd)
}

func spell(full string) string { return strings.ToUpper(strings.ReplaceAll(full, "|", " ")) }

// Session is the state of a client before a request.
type Session struct {
	DB                int
	InMulti, Watching bool
}

// Judge examines the requests of one client.
type Judge struct {
	Split bool // the value of cluster-split

	transaction oneSlot // the slot of the watched and queued keys
}

// Examine returns why a cluster would refuse a request. cmd may be nil. A request may be examined again
// before the next one.
func (j *Judge) Examine(s Session, cmd *command.Command, args [][]byte) Reason {
	if !s.InMulti && !s.Watching {
		j.transaction = oneSlot{}
	}
	if cmd == nil || !cmd.ArityOK(len(args)) {
		return ""
	}
	switch {
	case s.DB != 0 && (cmd.HasKeys() || cmd.Cats&command.CatKeyspace != 0), namesOtherDatabase(cmd, args):
		return Database
	case isUnsupported(cmd, args):
		return Unsupported
	case (cmd.Full == "sort" || cmd.Full == "sort_ro") && hasPattern(args):
		return SortPattern
	case isKeylessScript(cmd, args):
		return KeylessScript
	case route.ClassOf(cmd) == route.Subscribe: // each channel goes to its own shard, also inside MULTI
	case s.InMulti || cmd.Full == "watch":
		if cluster.RefusalInMulti(cmd, args) != "" || !j.transaction.admits(cmd, args) {
			return Transaction
		}
	case cmd.HasKeys() && !(j.Split && cluster.Splits(cmd)) && !new(oneSlot).admits(cmd, args):
		return CrossSlot
	}
	return ""
}

// oneSlot is the slot that a set of keys has to share.
type oneSlot struct {
	slot  int
	fixed bool
}

// admits reports whether all keys of a request are in the slot. The first admitted key fixes the slot.
func (o *oneSlot) admits(cmd *command.Command, args [][]byte) bool {
	next, same := *o, true
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		slot := cluster.Slot(args[i])
		same = same && (!next.fixed || next.slot == slot)
		next = oneSlot{slot, true}
	})
	if same {
		*o = next
	}
	return same
}

func namesOtherDatabase(cmd *command.Command, args [][]byte) bool {
	switch cmd.Full {
	case "move", "swapdb":
		return true
	case "select":
		return !is(args[1], "0")
	case "copy":
		for i := 3; i+1 < len(args); i++ {
			if is(args[i], "db") && !is(args[i+1], "0") {
				return true
			}
		}
	}
	return false
}

// isUnsupported reports whether the endpoint of a cluster refuses a request that one master serves.
func isUnsupported(cmd *command.Command, args [][]byte) bool {
	switch parent, _, _ := strings.Cut(cmd.Full, "|"); parent {
	case "cluster", "asking", "readonly", "readwrite": // libraries probe with these, and one master refuses them too
		return false
	}
	return cluster.PlanOf(cmd, args).Scope == cluster.Refused
}

// hasPattern reports whether a SORT looks up other keys. Redis 7.0 refuses even GET #, and allows BY only
// with a constant.
func hasPattern(args [][]byte) bool {
	for i := 2; i+1 < len(args); i++ {
		switch {
		case is(args[i], "get"), is(args[i], "by") && bytes.ContainsRune(args[i+1], '*'):
			return true
		case is(args[i], "by"), is(args[i], "store"):
			i++
		}
	}
	return false
}

// isKeylessScript reports whether a request runs a script that declares no keys. Such a script runs on any
// one shard, and fails if it touches a key of another.
func isKeylessScript(cmd *command.Command, args [][]byte) bool {
	switch strings.TrimSuffix(cmd.Full, "_ro") {
	case "eval", "evalsha", "fcall":
		return is(args[2], "0")
	}
	return false
}

func is(arg []byte, word string) bool { return bytes.EqualFold(arg, []byte(word)) }

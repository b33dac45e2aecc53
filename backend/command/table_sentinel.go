package command

import "strings"

// sentinelCommands are the commands that only sentinels have, and HOLDFAST with the subcommands that it has there.
// Any other command that a sentinel has stands in All.
var sentinelCommands = []*Command{
	{Name: "sentinel", Arity: -2, Flags: Admin, Cats: CatAdmin | CatSlow | CatDangerous, Subs: []*Command{
		ofSentinel("ckquorum", 3),
		ofSentinel("config", -4),
		ofSentinel("debug", -2),
		ofSentinel("failover", -3),
		ofSentinel("flushconfig", 2),
		ofSentinel("get-master-addr-by-name", 3),
		{Name: "help", Arity: 2, Flags: Loading | Stale, Cats: CatSlow},
		ofSentinel("info-cache", -3),
		ofSentinel("is-master-down-by-addr", 6),
		ofSentinel("master", 3),
		ofSentinel("masters", 2),
		ofSentinel("monitor", 6),
		ofSentinel("myid", 2),
		ofSentinel("pending-scripts", 2),
		ofSentinel("raft", -3),
		ofSentinel("remove", 3),
		ofSentinel("replicas", 3),
		ofSentinel("reset", 3),
		ofSentinel("sentinels", 3),
		ofSentinel("set", -5),
		ofSentinel("simulate-failure", -3),
		ofSentinel("slaves", 3),
	}},
	{Name: "holdfast", Arity: -2, Flags: Admin, Cats: CatHoldfast | CatAdmin | CatDangerous, Subs: []*Command{
		native("failovers", 3, 0),
		native("hello", -3, Fast),
		native("introduce", -2, NoAuth), // the proof in the request stands for a login
		native("lead", -3, 0),
		native("outage", 4, 0),
		native("report", 3, 0),
		native("verdict", 4, 0),
		native("watch", 3, 0),
	}},
}

func ofSentinel(name string, arity int) *Command {
	return &Command{Name: name, Arity: arity, Flags: Admin, Cats: CatAdmin | CatSlow | CatDangerous}
}

// FindAtSentinel is Find for a request to a sentinel.
func FindAtSentinel(args [][]byte) *Command { return lookupAtSentinel(string(args[0])).Resolve(args) }

// NamedAtSentinel is Named for a sentinel. It also finds the commands of nodes, which a sentinel does not run: rules
// that were written for both name them.
func NamedAtSentinel(full string) *Command {
	name, sub, hasSub := strings.Cut(full, "|")
	if !hasSub {
		return lookupAtSentinel(name)
	}
	if c := lookupAtSentinel(name); c != nil {
		if s := c.Sub([]byte(sub)); s != nil {
			return s
		}
	}
	return Named(full)
}

func lookupAtSentinel(name string) *Command {
	for _, c := range sentinelCommands {
		if strings.EqualFold(c.Name, name) {
			return c
		}
	}
	return Lookup([]byte(name))
}

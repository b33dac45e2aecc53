package command

import "strings"

// sentinelCommands lists the sentinel-only commands and the sentinel's HOLDFAST subcommands. A sentinel's
// other commands are in All.
var sentinelCommands = []*Command{
	{Name: "sentinel", Arity: -2, Flags: Admin, Cats: CatAdmin | CatSlow | CatDangerous, Subs: []*Command{
		ofSentinel("ckquorum", 3),
		ofSentinel("config", -4),
		ofSentinel("debug", -2),
		ofSentinel("failover", -3),
		ofSentinel("flushconfig", 2),
		ofSentinel("get-master-addr-by-name", 3),
		ofSentinel("get-primary-addr-by-name", 3),
		{Name: "help", Arity: 2, Flags: Loading | Stale, Cats: CatSlow},
		ofSentinel("info-cache", -3),
		ofSentinel("is-master-down-by-addr", 6),
		ofSentinel("is-primary-down-by-addr", 6),
		ofSentinel("master", 3),
		ofSentinel("masters", 2),
		ofSentinel("monitor", 6),
		ofSentinel("myid", 2),
		ofSentinel("pending-scripts", 2),
		ofSentinel("primaries", 2),
		ofSentinel("primary", 3),
		ofSentinel("raft", -3),
		ofSentinel("remove", 3),
		ofSentinel("replicas", 3),
		ofSentinel("reset", -3),
		ofSentinel("sentinels", 3),
		ofSentinel("set", -5),
		ofSentinel("simulate-failure", -3),
		ofSentinel("slaves", 3),
		ofSentinel("token", -4),
	}},
	{Name: "holdfast", Arity: -2, Flags: Admin, Cats: CatHoldfast | CatAdmin | CatDangerous, Subs: []*Command{
		native("config", -2, 0),
		native("failovers", -3, 0),
		native("float", 4, 0),
		native("hello", -3, Fast),
		native("introduce", -2, NoAuth), // the proof in the request replaces a login
		native("lead", -3, 0),
		native("outage", 4, 0),
		native("proxies", 3, 0),
		native("report", 3, 0),
		native("verdict", 4, 0),
		native("watch", -3, 0),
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

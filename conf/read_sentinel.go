package conf

import (
	"net"
	"strings"
)

// sentinelState lists the sentinel.conf options in which redis-sentinel saves its state. Holdfast
// keeps that state in raft and ignores the options, except for Discovery.
// Each maps to the reason given in the warning.
var sentinelState = map[string]string{
	"myid":           "a sentinel is known by its raft-id",
	"current-epoch":  "epochs are kept by the raft group",
	"config-epoch":   "epochs are kept by the raft group",
	"leader-epoch":   "epochs are kept by the raft group",
	"known-sentinel": "the sentinels are the raft-members",
}

// sentinelLine parses the words that follow "sentinel" on a line. They have one of three forms:
// `monitor NAME HOST PORT QUORUM`, `OPTION NAME VALUE…` for an option of the group NAME, or `OPTION
// VALUE…` for an option of the sentinel itself.
func (r *reader) sentinelLine(at Place, from syntax, words []string) {
	if len(words) == 1 { // the whole line in one argument, as in --sentinel "monitor m 10.0.0.1 6379 2"
		words, _ = SplitArgs(words[0])
	}
	if len(words) < 2 {
		r.problems.add(at, "sentinel", errArgs)
		return
	}
	option, rest := strings.ToLower(words[0]), words[1:]
	put := func(monitor, key string, words ...string) {
		r.settings = append(r.settings, setting{at: at, syntax: from, key: key, monitor: monitor, words: words})
	}
	switch why := sentinelState[option]; {
	case why != "":
		r.ignored = append(r.ignored, Warning{at, "sentinel " + option, why})
		r.discovered.note(option, rest)
	case option == "monitor" && len(rest) == 4:
		put(rest[0], "monitor.name", rest[0])
		put(rest[0], "monitor.master", net.JoinHostPort(rest[1], rest[2]))
		put(rest[0], "monitor.quorum", rest[3])
	case (option == "known-replica" || option == "known-slave") && len(rest) == 3:
		put(rest[0], "monitor.replicas", net.JoinHostPort(rest[1], rest[2]))
	case option == "monitor" || strings.HasPrefix(option, "known-"):
		r.problems.add(at, "sentinel "+option, errArgs)
	case Lookup(Sentinel, monitorPrefix+option) != nil:
		put(rest[0], monitorPrefix+option, rest[1:]...)
	case Lookup(Sentinel, option) != nil:
		put("", option, rest...)
	default:
		r.problems.add(at, "sentinel "+withoutSecret(option), unknownOption(option))
	}
}

// note records a myid or known-sentinel line. words follow the option.
func (d *Discovery) note(option string, words []string) {
	switch {
	case option == "myid" && len(words[0]) == 40:
		d.MyID = words[0]
	case option == "known-sentinel" && len(words) >= 3:
		if d.Known == nil {
			d.Known = map[string]string{}
		}
		d.Known[net.JoinHostPort(words[1], words[2])] = strings.Join(words[3:], "")
	}
}

// unknownOption returns the error for an unknown option on a "sentinel" line. The error suggests a
// similar name from the per-group options or else from the sentinel's own options.
func unknownOption(option string) error {
	near := nearestMonitor(option)
	if near == "" {
		near = Nearest(Sentinel, option)
	}
	return &UnknownError{Key: option, Part: Sentinel, Near: near}
}

var errNoMonitor = redisText("No such master with specified name")

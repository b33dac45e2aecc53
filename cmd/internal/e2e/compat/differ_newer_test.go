package compat

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// mostUnequalToRedis8 is the share of replies that may differ from those of Redis 8.8.
const mostUnequalToRedis8 = 0.001

// TestAnswersAsRedis8 is TestAnswersAsRedis beside Redis 8.8, at a node and through a proxy. Half of the
// rounds concentrate on one of the data types that have gained commands since Redis 7.2.
func TestAnswersAsRedis8(t *testing.T) {
	testkit.Long(t)
	reference := startRedis8(t)
	for name, start := range map[string]func(*testing.T) string{"node": startComparedNode, "proxy": startComparedProxy} {
		t.Run(name, func(t *testing.T) {
			d := newDifferBeside(t, reference, start(t))
			d.newer, d.permitted, d.mostUnequal = true, redis8Differences, mostUnequalToRedis8
			d.seed, d.focus = slices.Concat(seedLines, expiringFieldLines), newerGroups
			d.run(*differCommands)
		})
	}
}

// startRedis8 starts the Redis 8.8 among the newer servers. It recognizes that version by a command,
// because a build from the development branch has no version number.
func startRedis8(t *testing.T) string {
	for _, program := range redistest.Newer(t) {
		if addr := startReference(t, program); dialRaw(t, addr).knows("xnack") {
			return addr
		}
	}
	testkit.Require(t, "newer", errors.New("HOLDFAST_NEWER lists no Redis 8.8"))
	return ""
}

func (w *rawConn) knows(command string) bool {
	return !w.ask("COMMAND", "INFO", command).Elems[0].Null
}

// newerGroups are the groups of commands that have grown since Redis 7.2.
var newerGroups = []string{"hash", "hash", "stream", "string", "bitmap"}

// expiringFieldLines add expiring fields to the data of seedLines, in a listpack and in a hash table.
var expiringFieldLines = []string{
	"HPEXPIREAT h1 4102444800000 FIELDS 1 a",
	"HSET h3 a 1 b " + strings.Repeat("long", 20), "HEXPIREAT h3 4000000000 FIELDS 2 a foo",
}

// What Redis 8.8 or Valkey 9.1 has and Holdfast does not.
var (
	unsupportedGroups   = []string{"array", "module"}
	unsupportedCommands = []string{"hotkeys", "trimslots", "xcfgset", "xidmprecord", "xnack"}
	unsupportedOptions  = []string{"IDMP", "IDMPAUTO", "CLAIM", "BYPOLYGON", "AGGREGATE COUNT"}
	unsupportedInfo     = []string{"idmp-duration", "idmp-maxsize", "pids-tracked", "iids-tracked", "iids-added", "iids-duplicates", "nacked-count"}
)

// supportedGrammars returns the commands of a server without the unsupported commands and options.
func supportedGrammars(server *rawConn) (all []grammar) {
	for _, g := range grammarsOf(server.ask("COMMAND", "DOCS")) {
		name, _, _ := strings.Cut(g.full, "|")
		if !slices.Contains(unsupportedGroups, g.group) && !slices.Contains(unsupportedCommands, name) {
			g.args = supportedArguments("", g.args)
			all = append(all, g)
		}
	}
	return all
}

func supportedArguments(outerToken string, args []argument) (kept []argument) {
	for _, a := range args {
		if slices.Contains(unsupportedOptions, a.token) || slices.Contains(unsupportedOptions, outerToken+" "+a.token) {
			continue
		}
		if a.kind == "block" && slices.Contains(unsupportedOptions, a.parts[0].token) {
			continue
		}
		if a.parts = supportedArguments(a.token, a.parts); a.kind != "oneof" || len(a.parts) > 0 {
			kept = append(kept, a)
		}
	}
	return kept
}

// compareContents compares the data by reading it, because digests differ between versions.
func (d *differ) compareContents() {
	want, got := readContents(d.reference), readContents(d.node)
	for _, name := range want.differing(got, clockSlack) {
		if strings.HasSuffix(name, "max-deleted-entry-id") && want[name].value == `"0-0"` && got[name].value == `"0-1"` {
			d.known[findDifference(d.permitted, digestOfStreams, nil, nil)]++
			got[name] = want[name]
		}
	}
	if err := want.compare(got, clockSlack); err != nil {
		d.unknown["data"] = append(d.unknown["data"], fmt.Sprintf("round %d: all replies were equal, the data is not: %v", d.rounds, err))
	}
}

// redis8Differences lists how replies may differ from those of Redis 8.8.
var redis8Differences = []difference{
	{command: "", same: cutAtZero, reason: "C ends a text of the request at a zero byte"},
	{command: "", same: equalCoordinates, reason: "Redis 8 prints the shortest form of a coordinate"},
	{command: "", same: oddCursor, reason: `Redis accepts the cursors "-0" and " 1", but not an empty one`},
	{command: "bitcount", want: "-ERR syntax error", reason: "the end is optional, as in Valkey"},
	{command: "dbsize", want: ":", got: ":", reason: "expired keys count until chance removes them"},
	{command: "lset", want: "+OK", got: "-ERR index out of range", reason: "Redis truncates a huge index to 32 bits"},
	{command: "object|refcount", want: ":1", got: ":2147483647", reason: "Redis 8 no longer shares small integers"},
	{command: "", want: "-ERR One or more scores", reason: "in Redis 8, SORT refuses a number that is empty or starts with a space"},
	{command: "zremrangebylex", want: ":", got: ":", reason: undefinedRange},
	{command: "zlexcount", want: ":", got: ":", reason: undefinedRange},
	{command: "zrangebylex", want: "*", got: "*", reason: undefinedRange},
	{command: "zrevrangebylex", want: "*", got: "*", reason: undefinedRange},
	{command: "xinfo|groups", same: equalButForLag, reason: otherLag},
	{command: "xinfo|stream", same: equalButForLag, reason: otherLag},
	{command: "xinfo|stream", same: equalButForDeletedID, reason: otherDeletedID},
	{command: digestOfStreams, reason: otherDeletedID},
	{command: "xread", want: "-ERR Unbalanced", got: "-ERR Unbalanced", reason: "Redis 8 also names the ID +"},
}

func oddCursor(want, got []byte) bool {
	const invalid = "-ERR invalid cursor\r\n"
	return string(want) == invalid || string(got) == invalid
}

const (
	undefinedRange = "a range by lex is not defined over unequal scores"
	otherLag       = "Redis 8 has changed how entries-read and lag are estimated"
	otherDeletedID = "a trim with ACKED can change max-deleted-entry-id from 0-0 to 0-1"
)

var tinyCoordinate = regexp.MustCompile(`(\$\d+\r\n|,)-?\d\.\d+e-\d+`)

// equalCoordinates is equalNumbers, after rounding the coordinates near zero to 17 decimal places.
func equalCoordinates(want, got []byte) bool {
	return equalNumbers(tinyCoordinate.ReplaceAllFunc(want, func(frame []byte) []byte {
		x, _ := strconv.ParseFloat(string(frame[bytes.LastIndexAny(frame, ",\n")+1:]), 64)
		text := strconv.FormatFloat(x, 'f', 17, 64)
		if frame[0] == ',' {
			return []byte("," + text)
		}
		return fmt.Appendf(nil, "$%d\r\n%s", len(text), text)
	}), got)
}

func equalButForDeletedID(want, got []byte) bool {
	const field = "max-deleted-entry-id\r\n$3\r\n"
	return equalButForLag(want, bytes.Replace(got, []byte(field+"0-1"), []byte(field+"0-0"), 1))
}

func equalButForLag(want, got []byte) bool {
	w, err1 := resp.Parse(want)
	g, err2 := resp.Parse(got)
	ignored := slices.Concat(unsupportedInfo, newInfo, []string{"entries-read", "lag"})
	return err1 == nil && err2 == nil && near(without(w, ignored, 2), without(g, ignored, 2))
}

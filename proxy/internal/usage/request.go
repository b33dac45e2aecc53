package usage

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	hotKeys    = "hotkeys"
	commandLog = "commandlog"
	top        = "holdfast.top"
)

// forms lists what the proxy supports of each command.
var forms = map[string][]string{
	hotKeys:    {"START METRICS 1 NET [COUNT keys] [DURATION seconds] [SAMPLE ratio]", "STOP", "GET", "RESET", "HELP"},
	commandLog: {"GET count LARGE-REPLY", "LEN LARGE-REPLY", "RESET LARGE-REPLY", "HELP"},
	top:        {"START id milliseconds", "GET id", "HELP"},
}

// Request is a parsed command.
type Request struct {
	Command, Action string        // in lower case
	ID              string        // names the measurement; empty for that of HOTKEYS
	Count           int           // of keys or entries in the reply
	Ratio           int           // one in so many uses of a key is counted
	Duration        time.Duration // 0: until HOTKEYS STOP
}

// IsCommand reports whether Parse knows the command with this name.
func IsCommand(name []byte) bool {
	return len(name) <= len(top) && forms[strings.ToLower(string(name))] != nil
}

// Parse parses one of the commands that IsCommand accepts.
func Parse(args []string) (q Request, err error) {
	q = Request{Command: strings.ToLower(cmp.Or(first(args, 1)...)), Count: 10, Ratio: 1}
	// has matches the arguments against a form, in which "_" stands for any value.
	has := func(args []string, form string) bool {
		return slices.EqualFunc(args, strings.Fields(form), func(a, word string) bool { return word == "_" || strings.EqualFold(a, word) })
	}
	number := func(name, text string, least, most int) int {
		n, bad := strconv.Atoi(text)
		if bad != nil || n < least || n > most {
			err = fmt.Errorf("%s must be between %d and %d", name, least, most)
		}
		return n
	}
	unsupported := errors.New("Holdfast supports only " + strings.ToUpper(q.Command) + " " + strings.Join(forms[q.Command], " | "))
	switch {
	case has(first(args, 5), "hotkeys start metrics 1 net"):
		for option := range slices.Chunk(args[5:], 2) {
			switch {
			case has(option, "count _"):
				q.Count = number("COUNT", option[1], 1, maxRows)
			case has(option, "duration _"):
				q.Duration = time.Duration(number("DURATION", option[1], 0, 1e6)) * time.Second
			case has(option, "sample _"):
				q.Ratio = number("SAMPLE", option[1], 1, math.MaxInt32)
			default:
				return q, unsupported
			}
		}
	case has(args, "commandlog get _ large-reply"):
		if q.Count = number("count", args[2], -1, math.MaxInt); q.Count < 0 {
			q.Count = logSize
		}
	case has(args, top+" start _ _"):
		q.Duration = time.Duration(number("milliseconds", args[3], 100, 60e3)) * time.Millisecond
		fallthrough
	case has(args, top+" get _"):
		q.ID = top + string(Shorten(args[2]))
	case !slices.ContainsFunc(forms[q.Command], func(form string) bool { return has(args[1:], form) }):
		return q, unsupported
	}
	q.Action = strings.ToLower(args[1])
	return q, err
}

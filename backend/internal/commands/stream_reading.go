package commands

import (
	"math"

	"holdfast/backend/internal/store/types"
)

// reading holds the arguments of XREAD and XREADGROUP.
type reading struct {
	keys   [][]byte
	words  [][]byte         // ID arguments, one per key
	ids    []types.StreamID // read after these IDs; the maximum ID means ">" (undelivered entries)
	count  int64            // maximum entries per stream; 0: all
	blocks bool
	until  int64

	group, consumer []byte // names given in the GROUP option; nil for XREAD
	noAck           bool
}

// reading parses the options and keys of XREAD or XREADGROUP. The IDs are parsed later, by readFrom.
func (c *Ctx) reading(group bool) (r reading, ok bool) {
	i := 1
	for ; i < len(c.Args) && r.keys == nil; i++ {
		more := len(c.Args) - 1 - i
		switch arg := c.Args[i]; {
		case more > 0 && is(arg, "block"):
			i++
			if r.until, ok = c.blockTime(i); !ok {
				return r, false
			}
			r.blocks = true
		case more > 0 && is(arg, "count"):
			i++
			if r.count, ok = c.integer(i); !ok {
				return r, false
			}
			r.count = max(r.count, 0)
		case more > 0 && is(arg, "streams"):
			if !c.split(&r, i+1, group) {
				return r, false
			}
		case more > 1 && is(arg, "group"):
			if !group {
				c.Err("ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
				return r, false
			}
			r.group, r.consumer = c.Args[i+1], c.Args[i+2]
			i += 2
		case is(arg, "noack"):
			if !group {
				c.Err("ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
				return r, false
			}
			r.noAck = true
		default:
			c.Err(errSyntax)
			return r, false
		}
	}
	switch {
	case r.keys == nil:
		c.Err(errSyntax)
	case group && r.group == nil:
		c.Err("ERR Missing GROUP option for XREADGROUP")
	default:
		return r, true
	}
	return r, false
}

// split divides the arguments from i on into keys and IDs.
func (c *Ctx) split(r *reading, i int, group bool) bool {
	n := len(c.Args) - i
	if n%2 != 0 {
		name, symbol := "xread", "$"
		if group {
			name, symbol = "xreadgroup", ">"
		}
		c.Err("ERR Unbalanced '" + name + "' list of streams: for each stream key an ID or '" + symbol + "' must be specified.")
		return false
	}
	r.keys, r.words = c.Args[i:i+n/2], c.Args[i+n/2:]
	return true
}

// blockTime parses argument i as a timeout in ms and returns the deadline; 0 means none.
func (c *Ctx) blockTime(i int) (until int64, ok bool) {
	ms, ok := c.integerIn(i, math.MinInt64, math.MaxInt64, "ERR timeout is not an integer or out of range")
	switch {
	case !ok:
	case ms < 0:
		c.Err(errTimeoutNeg)
		return 0, false
	case ms > math.MaxInt64-c.Now:
		c.Err(errTimeoutRange)
		return 0, false
	case ms > 0:
		ms += c.Now
	}
	return ms, ok
}

// readFrom resolves the IDs after which to read, and validates the streams and groups.
func (c *Ctx) readFrom(r *reading) bool {
	r.ids = make([]types.StreamID, len(r.keys))
	for i, key := range r.keys {
		s, found, err := c.DB.Stream(key)
		if c.failed(err) {
			return false
		}
		if r.group != nil {
			if found {
				_, found = s.Group(r.group)
			}
			if !found {
				c.Err(errNoGroup(key, r.group) + " in XREADGROUP with GROUP option")
				return false
			}
		}
		ok := true
		switch word := string(r.words[i]); {
		case (word == "$" || word == "+") && r.group != nil:
			c.Err("ERR The " + word + " ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
				"specifying a proper ID, or use the > ID to get new messages. The " + word + " ID would just return an empty result set.")
			return false
		case word == "$" && found:
			r.ids[i] = s.Info().Last
		case word == "+" && found && s.Len() > 0:
			last, _ := s.Edge(true)
			r.ids[i], _ = last.Prev()
		case word == "$", word == "+":
		case word == ">" && r.group == nil:
			c.Err("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
			return false
		case word == ">":
			r.ids[i] = types.MaxStreamID
		default:
			r.ids[i], ok = c.strictID(r.words[i], 0)
		}
		if !ok {
			return false
		}
	}
	return true
}

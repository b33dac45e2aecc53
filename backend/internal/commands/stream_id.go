package commands

import (
	"math"

	"holdfast/backend/internal/store/types"
)

const errStreamID = "ERR Invalid stream ID specified as stream command argument"

// readID parses a stream ID. "-" and "+" mean the smallest and the largest possible ID. The last
// parameter is the sequence number to use if the ID has none.
func readID(word []byte, missing uint64) (id types.StreamID, ok bool) {
	switch string(word) {
	case "-":
		return types.StreamID{}, true
	case "+":
		return types.MaxStreamID, true
	}
	return types.ParseStreamID(word, missing)
}

// looseID parses a stream ID, which may also be "-" or "+". It replies with an error if the ID is
// invalid.
func (c *Ctx) looseID(word []byte, missing uint64) (id types.StreamID, ok bool) {
	if id, ok = readID(word, missing); !ok {
		c.Err(errStreamID)
	}
	return id, ok
}

// strictID parses a stream ID, which must not be "-" or "+". It replies with an error if the ID is
// invalid.
func (c *Ctx) strictID(word []byte, missing uint64) (id types.StreamID, ok bool) {
	if id, ok = types.ParseStreamID(word, missing); !ok {
		c.Err(errStreamID)
	}
	return id, ok
}

// strictIDs parses a list of IDs as strictID does.
func (c *Ctx) strictIDs(words [][]byte) (all []types.StreamID, ok bool) {
	all = make([]types.StreamID, len(words))
	for j := range all {
		if all[j], ok = c.strictID(words[j], 0); !ok {
			return nil, false
		}
	}
	return all, true
}

// lowID parses the start of an ID range. A leading "(" makes it exclusive.
func (c *Ctx) lowID(word []byte) (id types.StreamID, ok bool) {
	if len(word) < 2 || word[0] != '(' {
		return c.looseID(word, 0)
	}
	if id, ok = c.strictID(word[1:], 0); !ok {
		return id, false
	}
	if id, ok = id.Next(); !ok {
		c.Err("ERR invalid start ID for the interval")
	}
	return id, ok
}

// highID parses the end of an ID range. A leading "(" makes it exclusive.
func (c *Ctx) highID(word []byte) (id types.StreamID, ok bool) {
	if len(word) < 2 || word[0] != '(' {
		return c.looseID(word, math.MaxUint64)
	}
	if id, ok = c.strictID(word[1:], math.MaxUint64); !ok {
		return id, false
	}
	if id, ok = id.Prev(); !ok {
		c.Err("ERR invalid end ID for the interval")
	}
	return id, ok
}

// streamID replies with an ID.
func (c *Ctx) streamID(id types.StreamID) {
	var text [types.MaxStreamIDLen]byte
	c.Bulk(id.Append(text[:0]))
}

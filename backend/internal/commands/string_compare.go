package commands

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"

	"github.com/zeebo/xxh3"

	"holdfast/backend/internal/store"
)

// digestLen is the number of hexadecimal digits in the digest of a string.
const digestLen = 16

// digestOf returns the 64-bit XXH3 hash of value in hexadecimal. Clients compute the same hash
// themselves, so the algorithm is part of the protocol.
func digestOf(value []byte) (digits [digestLen]byte) {
	var sum [digestLen / 2]byte
	binary.BigEndian.PutUint64(sum[:], xxh3.Hash(value))
	hex.Encode(digits[:], sum[:])
	return digits
}

func stringDigest(c *Ctx) {
	value, found, err := c.DB.Get(c.Args[1])
	switch {
	case c.failed(err):
	case found:
		digits := digestOf(value)
		c.Bulk(digits[:])
	default:
		c.Null()
	}
}

// comparison is an option of SET or DELEX that tests the key's current string.
type comparison uint8

const (
	noComparison comparison = iota
	ifEqual
	ifNotEqual
	ifDigestEqual
	ifDigestNotEqual
)

func comparisonNamed(word []byte) comparison {
	switch {
	case is(word, "ifeq"):
		return ifEqual
	case is(word, "ifne"):
		return ifNotEqual
	case is(word, "ifdeq"):
		return ifDigestEqual
	case is(word, "ifdne"):
		return ifDigestNotEqual
	}
	return noComparison
}

func (how comparison) wantsEqual() bool { return how == ifEqual || how == ifDigestEqual }

// compare reports whether value passes the comparison with operand. If the operand is invalid, it
// returns the text of an error reply.
func (how comparison) compare(value, operand []byte) (passes bool, problem string) {
	if how == ifEqual || how == ifNotEqual {
		return bytes.Equal(value, operand) == how.wantsEqual(), ""
	}
	if len(operand) != digestLen {
		return false, "ERR must be exactly 16 hexadecimal characters"
	}
	digits := digestOf(value)
	return bytes.EqualFold(digits[:], operand) == how.wantsEqual(), ""
}

// maySet reports whether key meets the conditions in o, or returns the text of an error reply. A missing
// key differs from every value and digest.
func (c *Ctx) maySet(key []byte, o *setOptions) (passes bool, problem string) {
	if (o.nx || o.xx) && c.DB.Has(key) == o.nx {
		return false, ""
	}
	if o.comparison == noComparison {
		return true, ""
	}
	if !c.DB.Has(key) { // unlike Get, this does not count as a keyspace miss
		return !o.comparison.wantsEqual(), ""
	}
	defer c.Store.SetTouch(c.Store.SetTouch(false)) // the write or its refusal counts as the access
	value, _, err := c.DB.Get(key)
	if err != nil {
		return false, err.Error()
	}
	return o.comparison.compare(value, c.Args[o.operand])
}

// delex implements DELEX key [condition operand]. Like Redis, it validates the condition only if the key
// holds a string.
func delex(c *Ctx) {
	if len(c.Args) == 2 {
		c.deleteIf(true)
		return
	}
	if len(c.Args) != 4 {
		c.wrongArity()
		return
	}
	value, found, err := c.DB.Get(c.Args[1])
	switch how := comparisonNamed(c.Args[2]); {
	case errors.Is(err, store.ErrWrongType):
		c.Err("ERR Key should be of string type if conditions are specified")
	case c.failed(err):
	case !found:
		c.Int(0)
	case how == noComparison:
		c.Err("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
	default:
		if passes, problem := how.compare(value, c.Args[3]); problem != "" {
			c.Err(problem)
		} else {
			c.deleteIf(passes)
		}
	}
}

func delifeq(c *Ctx) {
	if value, found, err := c.DB.Old(c.Args[1]); !c.failed(err) {
		c.deleteIf(found && bytes.Equal(value, c.Args[2]))
	}
}

// deleteIf deletes the request's key if the condition is true, and replies with the number of deleted
// keys. The deletion is replicated as DEL, which every replica knows.
func (c *Ctx) deleteIf(condition bool) {
	key := c.Args[1]
	if !condition || !c.DB.Delete(key) {
		c.Int(0)
		return
	}
	c.Changed(1)
	c.Notify(Generic, "del", key)
	c.Propagate(wordDel, key)
	c.Int(1)
}

package commands

import (
	"bytes"
	"math"
	"slices"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

const errIdempotentAdd = "ERR the XADD options IDMP and IDMPAUTO are not supported"

// appending holds the arguments of XADD, or of XTRIM, which has fewer.
type appending struct {
	idAt   int // index of the ID argument; the fields follow it
	id     types.StreamID
	ownSeq bool // generate the ID's sequence number (ms-*)
	ownID  bool // generate the whole ID (*)
	noMake bool // NOMKSTREAM

	trims  bool
	trim   types.StreamTrim
	trimAt int // index of the MAXLEN or MINID threshold argument
	limit  int64
	capped bool // LIMIT was given

	refs       refPolicy
	refsAt     int  // index of KEEPREF, DELREF or ACKED; 0 if there is none
	idempotent bool // IDMP or IDMPAUTO was given
}

// trimsWithGroups reports whether the request trims under DELREF or ACKED.
func (a *appending) trimsWithGroups() bool { return a.trims && a.refs.involvesGroups() }

// appending parses the options after the key; for XADD, up to the ID. The errors and their order match
// Redis's t_stream.c.
func (c *Ctx) appending(add bool) (a appending, ok bool) {
	i := 2
	for ok = true; ok && i < len(c.Args); i++ {
		more := len(c.Args) - 1 - i
		switch arg := c.Args[i]; {
		case add && string(arg) == "*":
			a.ownID = true
		case more > 0 && (is(arg, "maxlen") || is(arg, "minid")):
			i, ok = c.trimming(&a, i)
			continue
		case more > 0 && is(arg, "limit"):
			i++
			a.limit, ok = c.integerFrom0(i, "LIMIT")
			a.capped = true
			continue
		case add && is(arg, "nomkstream"):
			a.noMake = true
			continue
		case a.refs.parse(arg):
			a.refsAt = i
			continue
		case add && more > 1 && is(arg, "idmp"):
			a.idempotent, i = true, i+2
			continue
		case add && more > 0 && is(arg, "idmpauto"):
			a.idempotent, i = true, i+1
			continue
		case add:
			ok = c.newID(&a, arg)
		default:
			c.Err(errSyntax)
			ok = false
		}
		break
	}
	a.idAt = i
	return a, ok && c.trimmable(&a, add)
}

// newID parses the ID of a new entry, whose sequence number may be *.
func (c *Ctx) newID(a *appending, word []byte) (ok bool) {
	if ms, seq, _ := bytes.Cut(word, []byte{'-'}); string(seq) == "*" {
		a.ownSeq = true
		word = ms
	}
	if a.id, ok = types.ParseStreamID(word, 0); !ok {
		c.Err(errStreamID)
	}
	return ok
}

// trimming parses the MAXLEN or MINID clause at argument i. It returns the index of the last argument
// consumed.
func (c *Ctx) trimming(a *appending, i int) (last int, ok bool) {
	if a.trims {
		c.Err("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
		return i, false
	}
	a.trims, a.trim.ByID = true, is(c.Args[i], "minid")
	i++
	if word := string(c.Args[i]); i+1 < len(c.Args) && (word == "~" || word == "=") {
		a.trim.Whole = word == "~"
		i++
	}
	a.trimAt = i
	if a.trim.ByID {
		a.trim.MinID, ok = c.strictID(c.Args[i], 0)
		return i, ok
	}
	n, ok := c.integerFrom0(i, "MAXLEN")
	a.trim.MaxLen = uint64(n)
	return i, ok
}

// integerFrom0 parses argument i as the non-negative value of an option.
func (c *Ctx) integerFrom0(i int, option string) (n int64, ok bool) {
	if n, ok = c.integer(i); ok && n < 0 {
		c.Err("ERR The " + option + " argument must be >= 0.")
		ok = false
	}
	return n, ok
}

// trimmable validates the combination of trim options and sets the trim limit. A trim replicated from
// the master has no limit.
func (c *Ctx) trimmable(a *appending, add bool) bool {
	switch {
	case a.limit > 0 && !a.trims:
		c.Err("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
		return false
	case !add && !a.trims:
		c.Err("ERR syntax error, XTRIM must be called with a trimming strategy")
		return false
	case c.Replaying:
	case a.capped && !a.trim.Whole:
		c.Err("ERR syntax error, LIMIT cannot be used without the special ~ option")
		return false
	case a.capped:
		a.trim.Limit = a.limit
	case a.trim.Whole:
		const nodes, unlimited, most = 100, 10_000, 1_000_000
		a.trim.Limit = unlimited
		if n := c.Store.Space().Limits.StreamNodeMaxEntries; n > 0 {
			a.trim.Limit = min(nodes*int64(n), most)
		}
	}
	return true
}

func xadd(c *Ctx) {
	a, ok := c.appending(true)
	if !ok || a.idempotent && !c.isNewMessage(&a) {
		return
	}
	pairs := c.Args[min(a.idAt+1, len(c.Args)):]
	if len(pairs) < 2 || len(pairs)%2 != 0 {
		c.wrongArity()
		return
	}
	if !a.ownID && !a.ownSeq && a.id.IsZero() {
		c.Err("ERR The ID specified in XADD must be greater than 0-0")
		return
	}
	var s store.StreamEdit
	var err error
	if a.noMake {
		s, ok, err = c.DB.EditStream(c.Args[1])
	} else {
		s, err = c.DB.MakeStream(c.Args[1])
	}
	switch {
	case c.failed(err):
	case !ok:
		c.Null()
	default:
		c.addEntry(&s, &a, pairs)
	}
}

// isNewMessage reports whether an XADD with IDMP or IDMPAUTO adds an entry, and replies if it does not. The
// node keeps no record of producers, so it accepts these options only from a Redis master or its
// append-only file. Redis has then decided already: it assigns an ID unless the message is a duplicate.
func (c *Ctx) isNewMessage(a *appending) bool {
	switch {
	case !c.Replaying:
		c.Err(errIdempotentAdd)
	case a.ownID:
		c.Null()
	default:
		c.warnOfProducers()
		return true
	}
	return false
}

// trimStream trims the stream if the request asks for it, and returns the number of removed entries.
func (c *Ctx) trimStream(s *types.Stream, a *appending) int64 {
	switch {
	case a.trimsWithGroups():
		return c.trimWithGroups(*s, a)
	case a.trims:
		return s.Trim(a.trim)
	}
	return 0
}

// addEntry adds an entry to the stream, trims the stream as requested, and replies with the ID.
func (c *Ctx) addEntry(s *store.StreamEdit, a *appending, pairs [][]byte) {
	id, err := a.choose(s.Info().Last, c.Now)
	if err == nil {
		err = s.Append(id, pairs)
	}
	if c.failed(err) {
		s.Done(false)
		return
	}
	c.streamID(id)
	if a.trimsWithGroups() { // the effects of the trim follow as separate commands
		c.Propagate(append([][]byte{wordXAdd, c.Args[1], id.Append(nil)}, pairs...)...)
	}
	trimmed := c.trimStream(&s.Stream, a)
	s.Done(true)
	c.Changed(1)
	c.Notify(Stream, "xadd", c.Args[1])
	if trimmed > 0 {
		c.Notify(Stream, "xtrim", c.Args[1])
	}
	c.propagateAdded(&s.Stream, a, id)
}

// choose returns the ID for XADD's new entry, given the stream's last ID and the current Unix time in
// ms.
func (a *appending) choose(last types.StreamID, now int64) (types.StreamID, error) {
	next, ok := last.Next()
	switch {
	case !ok:
		return last, types.ErrStreamFull
	case a.ownID && uint64(now) > last.Ms:
		return types.StreamID{Ms: uint64(now)}, nil
	case a.ownID:
		return next, nil
	case a.ownSeq && a.id.Ms == last.Ms && last.Seq == math.MaxUint64:
		return last, types.ErrStreamOrder
	case a.ownSeq && a.id.Ms == last.Ms:
		return next, nil
	}
	return a.id, nil
}

// propagateAdded replicates XADD or XTRIM in deterministic form: the generated ID replaces "*", and an
// approximate trim ("~") becomes an exact trim to the resulting length or first ID. The option for
// references is left out, because older replicas do not know it.
func (c *Ctx) propagateAdded(s *types.Stream, a *appending, id types.StreamID) {
	if verbatim := !a.ownID && !a.ownSeq && !a.trim.Whole && a.refsAt == 0; verbatim || a.trimsWithGroups() {
		return
	}
	var idText, boundText [types.MaxStreamIDLen]byte
	words := append(make([][]byte, 0, 16), c.Args...)
	if a.ownID || a.ownSeq {
		words[a.idAt] = id.Append(idText[:0])
	}
	if a.trim.Whole {
		words[a.trimAt-1] = wordEqual
		if a.trim.ByID {
			words[a.trimAt] = s.FirstKept().Append(boundText[:0])
		} else {
			words[a.trimAt] = types.AppendInt(boundText[:0], int64(s.Len()))
		}
	}
	if a.refsAt > 0 {
		words = slices.Delete(words, a.refsAt, a.refsAt+1)
	}
	c.Propagate(words...)
}

func xtrim(c *Ctx) {
	a, ok := c.appending(false)
	if !ok {
		return
	}
	s, ok, err := c.DB.EditStream(c.Args[1])
	switch {
	case c.failed(err):
		return
	case !ok:
		c.Int(0)
		return
	}
	trimmed := c.trimStream(&s.Stream, &a)
	s.Done(trimmed > 0)
	c.Int(trimmed)
	if trimmed == 0 {
		return
	}
	c.Changed(int(trimmed))
	c.Notify(Stream, "xtrim", c.Args[1])
	c.propagateAdded(&s.Stream, &a, types.StreamID{})
}

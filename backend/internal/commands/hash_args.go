package commands

import (
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// This file parses the hash commands that have a FIELDS clause. They accept the options of both Redis
// and Valkey. The parsers return the text of Redis's error reply, or "" for a valid request.

// maxFieldExpiry is the latest expiry that a client can give a field, as Unix time in ms. It is Redis's
// limit. Valkey has none, so the limit does not apply to a replication stream or an append-only file.
const maxFieldExpiry = 1<<46 - 1

const (
	errFieldsMissing  = "ERR missing FIELDS argument"
	errFieldsRepeated = "ERR FIELDS keyword specified multiple times"
)

// fieldRequest is a parsed request with a FIELDS clause.
type fieldRequest struct {
	fields [][]byte // field names; for HSETEX, each name is followed by its value

	expiry           int64 // the new expiry as Unix time in ms, or 0 if the request has none
	keepTTL, persist bool

	when         conditions // HEXPIRE: tested against the expiry of each field
	keyNX, keyXX bool       // HSETEX: the key must be missing, or must exist
	fnx, fxx     bool       // HSETEX: all fields must be missing, or all must exist
}

// badFieldRequest replies with a parser's error, if there is one, and reports whether it did. As in
// Redis, a key of the wrong type takes precedence over a syntax error.
func (c *Ctx) badFieldRequest(problem string) bool {
	if problem == "" {
		return false
	}
	if _, err := c.DB.Check(c.Args[1], store.Hash); !c.failed(err) {
		c.Err(problem)
	}
	return true
}

// parseFields parses a request that has no options: key FIELDS numfields field...
func parseFields(args [][]byte) (names [][]byte, problem string) {
	switch n, ok := types.ParseInt(args[3]); {
	case !is(args[2], "fields"):
		return nil, "ERR Mandatory argument FIELDS is missing or not at the right position"
	case !ok || n < 1:
		return nil, "ERR Number of fields must be a positive integer"
	case n != int64(len(args)-4):
		return nil, "ERR The `numfields` parameter must match the number of arguments"
	}
	return args[4:], ""
}

// parseExpire parses HEXPIRE or one of its variants. m gives the position and the unit of the time.
func (r *fieldRequest) parseExpire(c *Ctx, m moment) (problem string) {
	problem = r.parseTime(c, m)
	for i := 3; i < len(c.Args) && problem == ""; i++ {
		switch arg := c.Args[i]; {
		case is(arg, "nx"):
			r.when.nx = true
		case is(arg, "xx"):
			r.when.xx = true
		case is(arg, "gt"):
			r.when.gt = true
		case is(arg, "lt"):
			r.when.lt = true
		case !is(arg, "fields"):
			return unknownFieldOption(arg)
		case r.fields != nil:
			return errFieldsRepeated
		case i+2 >= len(c.Args):
			return "ERR FIELDS requires at least numfields and one field argument"
		default:
			problem = r.parseCounted(c.Args[i+1:], 1, "ERR Parameter `numFields` should be greater than 0")
			i += 1 + len(r.fields)
		}
	}
	switch o := r.when; {
	case problem != "":
		return problem
	case r.fields == nil:
		return errFieldsMissing
	case o.nx && (o.xx || o.gt || o.lt) || o.gt && o.lt: // Valkey allows XX together with GT or LT
		return "ERR Multiple condition flags specified"
	}
	return ""
}

// exSyntax holds the differences between the syntax of HGETEX and that of HSETEX.
type exSyntax struct {
	sets    bool   // the command is HSETEX
	width   int    // number of arguments for each field
	untimed string // the option that can take the place of a time
}

var (
	hgetexSyntax = exSyntax{width: 1, untimed: "PERSIST"}
	hsetexSyntax = exSyntax{sets: true, width: 2, untimed: "KEEPTTL"}
)

// parseEx parses HGETEX or HSETEX. Options may come before and after the FIELDS clause.
func (r *fieldRequest) parseEx(c *Ctx, syntax exSyntax) (problem string) {
	for i := 2; i < len(c.Args) && problem == ""; i++ {
		arg, last := c.Args[i], i == len(c.Args)-1
		m, timed := expiryWord(arg)
		untimed, clause := is(arg, syntax.untimed), is(arg, "fields")
		switch {
		case clause && r.fields != nil:
			return errFieldsRepeated
		case clause && last:
			return "ERR wrong number of arguments for '" + c.lowerName() + "' command"
		case clause:
			problem = r.parseCounted(c.Args[i+1:], syntax.width, "ERR invalid number of fields")
			i += 1 + len(r.fields)
		case (timed || untimed) && (r.expiry != 0 || r.keepTTL || r.persist):
			return "ERR Only one of EX, PX, EXAT, PXAT or " + syntax.untimed + " arguments can be specified"
		case timed && last:
			return "ERR missing expire time"
		case timed:
			i++
			m.arg = i
			problem = r.parseTime(c, m)
		case untimed:
			r.keepTTL, r.persist = syntax.sets, !syntax.sets
		case syntax.sets:
			problem = r.parseSetCondition(arg)
		default:
			return unknownFieldOption(arg)
		}
	}
	if problem == "" && r.fields == nil {
		return errFieldsMissing
	}
	return problem
}

// parseSetCondition parses FNX or FXX, or Valkey's NX or XX.
func (r *fieldRequest) parseSetCondition(arg []byte) (problem string) {
	switch fnx, fxx := is(arg, "fnx"), is(arg, "fxx"); {
	case (fnx || fxx) && (r.fnx || r.fxx):
		return "ERR Only one of FXX or FNX arguments can be specified"
	case fnx || fxx:
		r.fnx, r.fxx = fnx, fxx
	case is(arg, "nx"):
		r.keyNX = true
	case is(arg, "xx"):
		r.keyXX = true
	default:
		return unknownFieldOption(arg)
	}
	if r.keyNX && r.keyXX {
		return errSyntax
	}
	return ""
}

// parseCounted parses the arguments after FIELDS: a count, and that many fields of width arguments each.
// badCount is the error for an invalid count.
func (r *fieldRequest) parseCounted(args [][]byte, width int, badCount string) (problem string) {
	n, ok := types.ParseInt(args[0])
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		return badCount
	case int(n)*width >= len(args):
		return "ERR wrong number of arguments"
	}
	r.fields = args[1 : 1+int(n)*width]
	return ""
}

// parseTime parses the expiry argument that m describes.
func (r *fieldRequest) parseTime(c *Ctx, m moment) (problem string) {
	var unit, base, latest int64 = 1, 0, maxFieldExpiry
	if m.seconds {
		unit = 1000
	}
	if m.relative {
		base = c.Now
	}
	if c.Replaying {
		latest = math.MaxInt64
	}
	n, ok := types.ParseInt(c.Args[m.arg])
	switch {
	case !ok:
		return errNotInt
	case n < 0:
		return "ERR invalid expire time, must be >= 0"
	case n > (latest-base)/unit:
		return "ERR invalid expire time in '" + c.lowerName() + "' command"
	}
	r.expiry = max(base+n*unit, 1) // 0 would mean no expiry
	return ""
}

func unknownFieldOption(arg []byte) string { return "ERR unknown argument: " + string(arg) }

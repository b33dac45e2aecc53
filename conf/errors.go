package conf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// redisText is an error with Redis's text, including its capitals and full stops, because
// programs look for it.
type redisText string

func (e redisText) Error() string { return string(e) }

// Place is where something was set: a line of a file, or the command line (File empty, Line 0).
type Place struct {
	File string
	Line int
}

func (p Place) String() string {
	switch {
	case p.File == "":
		return "command line"
	case p.Line == 0:
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Error is one configuration error, with its location and directive.
type Error struct {
	Place
	Key string // the directive's name as written; empty if the error concerns the whole configuration
	Err error
}

func (e *Error) Error() string {
	if e.Key == "" {
		return fmt.Sprintf("%s: %v", e.Place, e.Err)
	}
	return fmt.Sprintf("%s: %s: %v", e.Place, e.Key, e.Err)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// UnknownError reports a directive that a component does not have, with a suggestion of what the user
// may have meant.
type UnknownError struct {
	Key   string
	Part  Part
	Near  string // the most similar directive name; empty if none is similar enough
	Other Part   // a component that knows the key; 0 when none does
}

// badDirective is what redis-server says about an unknown directive. Scripts look for it.
const badDirective = "Bad directive or wrong number of arguments"

func (e *UnknownError) Error() string {
	switch {
	case isFormer(e.Key):
		return badDirective + "; Redis itself has dropped this directive: remove the line"
	case e.Other != 0:
		return fmt.Sprintf("a directive of the %s, not of the %s", e.Other, e.Part)
	case e.Near != "":
		return fmt.Sprintf("%s; did you mean %s?", badDirective, e.Near)
	}
	return badDirective
}

func unknown(part Part, key string) *UnknownError {
	return &UnknownError{Key: key, Part: part, Near: Nearest(part, key), Other: otherPart(part, key)}
}

// nearestMonitor returns the name of the sentinel's per-group option that is most similar to option,
// or "". Both names lack the "monitor." prefix.
func nearestMonitor(option string) string {
	near, ok := strings.CutPrefix(Nearest(Sentinel, monitorPrefix+option), monitorPrefix)
	if !ok {
		return ""
	}
	return near
}

// problems collects all configuration errors, so that the user can fix them in one pass.
type problems []*Error

func (p *problems) add(at Place, key string, err error) {
	*p = append(*p, &Error{Place: at, Key: key, Err: err})
}

// err joins the problems, one in each line: those of the files in the order in which they were
// read, and then those of the command line. It is nil when there are none.
func (p problems) err() error {
	rank := func(e *Error) int {
		if e.File == "" {
			return len(p)
		}
		return slices.IndexFunc(p, func(other *Error) bool { return other.File == e.File })
	}
	sorted := slices.SortedStableFunc(slices.Values(p), func(a, b *Error) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Line, b.Line))
	})
	var errs []error
	for _, e := range sorted {
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

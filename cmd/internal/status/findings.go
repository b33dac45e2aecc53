package status

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// finding is a problem or notice, together with the components that report it.
type finding struct {
	protocol.Condition
	reporters []string
}

type findings []finding

// findings returns the problems and notices that concern the group.
func (p *groupStatus) findings() (all findings) {
	for _, f := range p.verdicts.Findings {
		all.add(f.From, f.Condition)
	}
	for _, s := range p.Strangers {
		all.add("sentinel "+s.Addr, protocol.Condition{Kind: protocol.KindStranger, Text: s.Error()})
	}
	return all
}

// add records a condition, merging identical ones from different reporters.
func (all *findings) add(reporter string, c protocol.Condition) {
	if at := slices.IndexFunc(*all, func(f finding) bool { return f.Condition == c }); at >= 0 {
		(*all)[at].reporters = append((*all)[at].reporters, reporter)
	} else {
		*all = append(*all, finding{c, []string{reporter}})
	}
}

// err returns the first problem, or nil if there are only notices.
func (all findings) err() error {
	for _, f := range all {
		if f.Problem {
			return fmt.Errorf("%s: %s", f.reporters[0], f.Text)
		}
	}
	return nil
}

// print prints the problems, and then the notices.
func (all findings) print(w io.Writer) {
	for _, problems := range []bool{true, false} {
		for _, f := range all {
			if f.Problem == problems {
				fmt.Fprintf(w, "  %s from %s: %s\n", Label(f.Condition), strings.Join(f.reporters, ", "), f.Text)
			}
		}
	}
}

// Label returns the severity and kind of a condition, such as "problem (link-down)".
func Label(c protocol.Condition) string {
	if c.Problem {
		return "problem (" + c.Kind + ")"
	}
	return "notice (" + c.Kind + ")"
}

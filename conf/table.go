package conf

import (
	"math"
	"slices"
	"strings"
)

const (
	minInt32  = math.MinInt32
	maxInt32  = math.MaxInt32
	maxUint32 = math.MaxUint32
)

// table is the one table of directives, in the order of the manual.
var table = slices.Concat(commonTable, nodeTable, sentinelTable, proxyTable, inertTable)

// index maps each component to its directives, by name and by alias.
var index = func() map[Part]map[string]*Directive {
	m := map[Part]map[string]*Directive{}
	for _, p := range []Part{Node, Sentinel, Proxy} {
		m[p] = map[string]*Directive{}
		for i := range table {
			d := &table[i]
			if d.In&p == 0 {
				continue
			}
			m[p][d.Name] = d
			if d.Alias != "" {
				m[p][d.Alias] = d
			}
		}
		for later, name := range laterNames {
			if d := m[p][name]; d != nil {
				m[p][later] = d
			}
		}
	}
	return m
}()

// Directives returns the directives that a component accepts, in the order of the manual. They are
// shared, so the caller must not modify them.
func Directives(part Part) []*Directive {
	var out []*Directive
	for i := range table {
		if table[i].In&part != 0 {
			out = append(out, &table[i])
		}
	}
	return out
}

// Lookup finds a component's directive by its name or its older name, ignoring case; nil when the component knows none.
func Lookup(part Part, name string) *Directive {
	return index[part][strings.ToLower(name)]
}

// isMonitorKey reports whether d is a sentinel directive that is set separately for each monitored
// group.
func isMonitorKey(d *Directive) bool { return strings.HasPrefix(d.Name, monitorPrefix) }

const monitorPrefix = "monitor."

// hasTable reports whether the component knows keys in a TOML table of that name.
func hasTable(part Part, name string) bool {
	return slices.ContainsFunc(Directives(part), func(d *Directive) bool { return strings.HasPrefix(d.Name, name+".") })
}

// otherPart returns a component other than part that has the named directive, or 0 if there is none.
func otherPart(part Part, name string) Part {
	for _, p := range []Part{Node, Sentinel, Proxy} {
		if p != part && Lookup(p, name) != nil {
			return p
		}
	}
	return 0
}

// Nearest returns the component's directive with the smallest edit distance to name, or "" if none is close
// enough to suggest a typo.
func Nearest(part Part, name string) string {
	name = strings.ToLower(name)
	own := name[strings.LastIndexByte(name, '.')+1:] // ignore a prefix such as "raft." when the name's length determines how many typos are allowed
	best, at := "", min(len(own)/2, 4)
	for _, d := range Directives(part) {
		if d.Has(Hidden) {
			continue
		}
		for _, known := range []string{d.Name, d.Alias} {
			if n := distance(name, known); known != "" && n <= at && (n < at || best == "") {
				best, at = known, n
			}
		}
	}
	return best
}

// distance returns the Levenshtein distance of two names.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost = 1 + min(diagonal, row[j], row[j+1])
			}
			diagonal, row[j+1] = row[j+1], cost
		}
	}
	return row[len(b)]
}

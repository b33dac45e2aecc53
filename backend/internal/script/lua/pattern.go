package lua

import "strings"

// Limits of one pattern match.
const (
	maxCaptures     = 32
	maxPatternDepth = 20000 // maximum recursion depth of the matcher, which bounds its use of the Go stack
)

// Special values of a capture's length.
const (
	captureOpen     = -1
	capturePosition = -2
)

// patternFault is the panic value for a malformed pattern.
type patternFault string

// matcher matches Lua patterns.
type matcher struct {
	l        *Thread
	src, pat string
	level    int // number of captures opened so far
	captures [maxCaptures]capture
	depth    int
	looked   int // bytes examined but not yet added to the script's step count
}

type capture struct{ from, size int }

// at tries to match the pattern from index p against the subject from index s. It returns the end of
// the match, or -1. It panics with a patternFault if the pattern is malformed.
func (m *matcher) at(s, p int) int {
	m.level, m.depth = 0, 0
	return m.match(s, p)
}

// match matches the pattern from index p against the subject from index s.
func (m *matcher) match(s, p int) int {
	if m.depth++; m.depth > maxPatternDepth {
		panic(patternFault("pattern too complex"))
	}
	m.look(1)
	end := m.items(s, p)
	m.depth--
	return end
}

// look counts examined bytes as work done by the script, and reports them to the interpreter in
// batches. This lets the embedding program interrupt a match, since backtracking can take arbitrarily
// long.
func (m *matcher) look(bytes int) {
	const counted = 1 << 14
	if m.looked += bytes; m.looked >= counted {
		m.l.Spend(m.looked)
		m.looked = 0
	}
}

// items matches consecutive pattern items in a loop, and recurses only for captures and quantifiers,
// which may need backtracking. It returns the end of the match, or -1.
func (m *matcher) items(s, p int) int {
	for p < len(m.pat) {
		switch c := m.pat[p]; {
		case c == '(' && m.is(p+1, ')'):
			return m.open(s, p+2, capturePosition)
		case c == '(':
			return m.open(s, p+1, captureOpen)
		case c == ')':
			return m.close(s, p+1)
		case c == '$' && p+1 == len(m.pat):
			if s == len(m.src) {
				return s
			}
			return -1
		case c == '%' && m.is(p+1, 'b'):
			if s = m.balanced(s, p+2); s < 0 {
				return -1
			}
			p += 4
			continue
		case c == '%' && m.is(p+1, 'f'):
			var ok bool
			if p, ok = m.frontier(s, p+2); !ok {
				return -1
			}
			continue
		case c == '%' && p+1 < len(m.pat) && isDigit(int(m.pat[p+1])):
			if s = m.again(s, m.pat[p+1]); s < 0 {
				return -1
			}
			p += 2
			continue
		}
		end := m.classEnd(p)
		hit := m.single(s, p, end)
		switch {
		case m.is(end, '?'):
			if hit {
				if e := m.match(s+1, end+1); e >= 0 {
					return e
				}
			}
			p = end + 1
			continue
		case m.is(end, '*'):
			return m.greedy(s, p, end)
		case m.is(end, '+'):
			if !hit {
				return -1
			}
			return m.greedy(s+1, p, end)
		case m.is(end, '-'):
			return m.lazy(s, p, end)
		}
		if !hit {
			return -1
		}
		s, p = s+1, end
	}
	return s
}

func (m *matcher) is(p int, c byte) bool { return p < len(m.pat) && m.pat[p] == c }

// greedy implements the quantifiers * and +. It repeats the character class m.pat[p:end] as often as
// possible from m.src[s], then backtracks until the rest of the pattern matches. It returns the end of
// the match, or -1.
func (m *matcher) greedy(s, p, end int) int {
	n := 0
	for m.single(s+n, p, end) {
		n++
	}
	for ; n >= 0; n-- {
		if e := m.match(s+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

// lazy implements the quantifier "-". It repeats the character class m.pat[p:end] only as often as
// needed for the rest of the pattern to match. It returns the end of the match, or -1.
func (m *matcher) lazy(s, p, end int) int {
	for {
		if e := m.match(s, end+1); e >= 0 {
			return e
		}
		if !m.single(s, p, end) {
			return -1
		}
		s++
	}
}

func (m *matcher) open(s, p, size int) int {
	if m.level == maxCaptures {
		panic(patternFault("too many captures"))
	}
	m.captures[m.level] = capture{s, size}
	m.level++
	e := m.match(s, p)
	if e < 0 {
		m.level--
	}
	return e
}

func (m *matcher) close(s, p int) int {
	for i := m.level - 1; i >= 0; i-- {
		if m.captures[i].size != captureOpen {
			continue
		}
		m.captures[i].size = s - m.captures[i].from
		e := m.match(s, p)
		if e < 0 {
			m.captures[i].size = captureOpen
		}
		return e
	}
	panic(patternFault("invalid pattern capture"))
}

// again matches a back-reference (%1 to %9). A position capture never matches.
func (m *matcher) again(s int, digit byte) int {
	i := int(digit) - '1'
	if i < 0 || i >= m.level || m.captures[i].size == captureOpen {
		panic(patternFault("invalid capture index"))
	}
	c := m.captures[i]
	if c.size == capturePosition {
		return -1
	}
	m.look(c.size)
	if !strings.HasPrefix(m.src[s:], m.src[c.from:c.from+c.size]) {
		return -1
	}
	return s + c.size
}

// balanced implements %b, which matches a balanced pair of delimiters.
func (m *matcher) balanced(s, p int) int {
	if p+1 >= len(m.pat) {
		panic(patternFault("unbalanced pattern"))
	}
	opening, closing := m.pat[p], m.pat[p+1]
	if s >= len(m.src) || m.src[s] != opening {
		return -1
	}
	open := 1
	for s++; s < len(m.src); s++ {
		m.look(1)
		switch m.src[s] {
		case closing:
			if open--; open == 0 {
				return s + 1
			}
		case opening:
			open++
		}
	}
	return -1
}

// frontier implements %f, which matches between a byte outside the set and one inside it.
func (m *matcher) frontier(s, p int) (next int, ok bool) {
	if !m.is(p, '[') {
		panic(patternFault("missing '[' after '%f' in pattern"))
	}
	end := m.classEnd(p)
	var before, after byte
	if s > 0 {
		before = m.src[s-1]
	}
	if s < len(m.src) {
		after = m.src[s]
	}
	return end, !m.inSet(before, p, end-1) && m.inSet(after, p, end-1)
}

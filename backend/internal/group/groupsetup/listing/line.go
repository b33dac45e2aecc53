package listing

import (
	"slices"
	"strings"

	"holdfast/backend/acl"
)

// The parts of a user's rights, in the order of ACL LIST.
const (
	enabled = iota
	noPass
	sanitize
	keys
	channels
	commands
	selectors
	parts
)

// resets has the rule that must precede a part in ACL SETUSER to replace it. The other parts need none.
var resets = [parts]string{keys: "resetkeys", selectors: "clearselectors"}

// line is the rules of one user.
type line struct {
	rights    [parts]string
	passwords []string // as #hash, sorted
}

// parse reads rules as ACL LIST shows them. The words of a part stand together there, so it need not copy them.
func parse(rules string) (l line) {
	if i := strings.Index(rules, " ("); i >= 0 {
		rules, l.rights[selectors] = rules[:i], rules[i+1:]
	}
	at := 0
	for word := range strings.SplitSeq(rules, " ") {
		end := at + len(word)
		if strings.HasPrefix(word, "#") {
			l.passwords = append(l.passwords, word)
		} else if word != "" {
			part := &l.rights[partOf(word)]
			if *part != "" {
				at -= len(*part) + 1
			}
			*part = rules[at:end]
		}
		at = end + 1
	}
	slices.Sort(l.passwords)
	return l
}

func partOf(word string) int {
	switch {
	case word == "on", word == "off":
		return enabled
	case word == "nopass":
		return noPass
	case word[0] == '~', word[0] == '%':
		return keys
	case word[0] == '&', word == "resetchannels":
		return channels
	case word[0] == '+', word[0] == '-':
		return commands
	}
	return sanitize
}

// String is the inverse of parse.
func (l line) String() string {
	passwords := slices.Compact(slices.Sorted(slices.Values(l.passwords)))
	if l.rights[noPass] != "" {
		passwords = nil
	}
	words := slices.Concat(l.rights[:keys], passwords, l.rights[keys:])
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " ")
}

// Same reports whether two users have the same rights and passwords.
func Same(a, b string) bool {
	if a == b {
		return true
	}
	x, y := parse(a), parse(b)
	return x.rights == y.rights && (x.rights[noPass] != "" || slices.Equal(slices.Compact(x.passwords), slices.Compact(y.passwords)))
}

// SameRights reports whether two users differ at most in their passwords.
func SameRights(a, b string) bool { return a == b || parse(a).rights == parse(b).rights }

// HasNoPass reports whether a user needs no password.
func HasNoPass(rules string) bool { return parse(rules).rights[noPass] != "" }

// WithoutNoPass returns the rules without nopass.
func WithoutNoPass(rules string) string {
	l := parse(rules)
	l.rights[noPass] = ""
	return l.String()
}

// WithRights returns the passwords of rules with the rights of other.
func WithRights(rules, other string) string {
	if SameRights(rules, other) {
		return rules
	}
	return line{parse(other).rights, parse(rules).passwords}.String()
}

// Difference returns the arguments of ACL SETUSER that turn one user into another, and name no other part.
func Difference(from, to string) []string {
	a, b := parse(from), parse(to)
	var words []string
	if a.rights[noPass] != b.rights[noPass] || !slices.Equal(a.passwords, b.passwords) {
		words = append([]string{"resetpass"}, b.passwords...)
	}
	for part, rules := range b.rights {
		if rules != a.rights[part] {
			words = append(words, acl.SplitRules(resets[part]+" "+rules)...)
		}
	}
	return words
}

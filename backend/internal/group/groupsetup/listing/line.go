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

// parse reads rules as ACL LIST shows them.
func parse(rules string) (l line) {
	rules, rest, hasSelectors := strings.Cut(rules, " (")
	if hasSelectors {
		l.rights[selectors] = "(" + rest
	}
	for _, word := range acl.SplitRules(rules) {
		part := sanitize
		switch {
		case word[0] == '#':
			l.passwords = append(l.passwords, word)
			continue
		case word == "on", word == "off":
			part = enabled
		case word == "nopass":
			part = noPass
		case word[0] == '~', word[0] == '%':
			part = keys
		case word[0] == '&', word == "resetchannels":
			part = channels
		case word[0] == '+', word[0] == '-':
			part = commands
		}
		l.rights[part] = strings.TrimPrefix(l.rights[part]+" "+word, " ")
	}
	slices.Sort(l.passwords)
	return l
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
func Same(a, b string) bool { return a == b || parse(a).String() == parse(b).String() }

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

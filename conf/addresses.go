package conf

import (
	"slices"
	"strings"
	"unicode"
)

// SplitAddresses returns the entries of a list of addresses that is given in one or more pieces, such as the
// values of a repeated flag. Commas and white space separate entries, and an entry that is repeated counts once.
func SplitAddresses(texts ...string) (entries []string) {
	for _, entry := range splitAddresses(texts...) {
		if !slices.Contains(entries, entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// splitAddresses keeps repeated entries, for the lists in which one is a mistake.
func splitAddresses(texts ...string) []string {
	return strings.FieldsFunc(strings.Join(texts, " "), func(c rune) bool { return strings.ContainsRune(","+blanks, c) || unicode.Is(unicode.Zs, c) })
}

// ListsAddresses reports whether a value of the type is a list of addresses.
func (t Type) ListsAddresses() bool { return t == List || t == Addrs || t == Members }

// Extends reports whether a second flag, or a second line of a file, adds to the first. That is not so for
// bind: as in Redis its last value counts, which people use to close a port that an earlier one has opened.
func (d *Directive) Extends() bool {
	return d.Has(Repeated) || d.Type.ListsAddresses() && d.Name != "bind"
}

package listing

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"holdfast/backend/acl"
)

const (
	maxRetired  = 1 << 16 // a deleted user with one password takes two entries
	retiredSize = 8       // the bytes of an entry
)

// Retired remembers the latest users and passwords that have left the last file. It is a sequence of short hashes.
type Retired string

// With returns r and more, without the oldest entries if there are too many.
func (r Retired) With(more Retired) Retired {
	all := r + more
	return all[max(len(all)-maxRetired*retiredSize, 0):]
}

// RetiredBy returns what some file had before, and none has afterwards.
func RetiredBy(before, after Files) Retired {
	gone := map[string]bool{}
	for _, l := range before {
		if slices.ContainsFunc(after, func(o Listing) bool { return identical(l.Users, o.Users) }) {
			continue
		}
		for name, rules := range l.Users {
			for _, login := range after.lacking(name, rules) {
				gone[retiredEntry(name, login)] = true
			}
		}
	}
	return Retired(strings.Join(slices.Sorted(maps.Keys(gone)), ""))
}

func retiredEntry(name, login string) string {
	sum := sha256.Sum256([]byte(name + " " + login))
	return string(sum[:retiredSize])
}

func (r Retired) entries() map[string]bool {
	all := make(map[string]bool, len(r)/retiredSize)
	for ; len(r) >= retiredSize; r = r[retiredSize:] {
		all[string(r[:retiredSize])] = true
	}
	return all
}

// logins returns what a line contributes to its user whatever the rights are: the user itself, its passwords, and nopass.
func logins(name, rules string) []string {
	if rules == "" || name == acl.DefaultName && rules == plainDefault {
		return nil
	}
	l := parse(rules)
	all := append(l.passwords, "user")
	if l.rights[noPass] != "" {
		all = append(all, "nopass")
	}
	return all
}

// lacking returns those logins of a line that no file has.
func (all Files) lacking(name, rules string) []string {
	lines := all.lines(name)
	if slices.Contains(lines, rules) {
		return nil
	}
	lacking := logins(name, rules)
	for _, line := range lines {
		lacking = without(lacking, logins(name, line))
	}
	return lacking
}

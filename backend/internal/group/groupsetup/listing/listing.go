// Package listing describes the ACL users in the files of a group's nodes, and decides which users follow from them.
// It is pure: package groupsetup replicates the listings and applies the result.
package listing

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/resp"
)

// Users maps the names of users to their rules, as ACL LIST shows them.
type Users map[string]string

// Of returns the rules of all users.
func Of(users *acl.Users) Users {
	all := Users{}
	for _, u := range users.All() {
		all[u.Name()] = u.Rules()
	}
	return all
}

// File returns the users as ACL SAVE writes them.
func (all Users) File() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		b.WriteString("user " + name + " " + all[name] + "\n")
	}
	return b.String()
}

// Listing is what one node's files defined when the node last read or wrote them.
type Listing struct {
	Addr  string // the node's address; "" until the sentinels have told it
	File  string // what an operator has to edit
	Saved bool   // ACL SAVE or CONFIG REWRITE wrote it last, so it may be older than a deletion
	Users Users  // includes the default user, even if no line defines that
}

var plainDefault = acl.NewUsers().Default().Rules()

// Has reports whether a line defines the user.
func (l Listing) Has(name string) bool {
	return l.Users[name] != "" && (name != acl.DefaultName || l.Users[name] != plainDefault)
}

// Empty reports whether no line defines a user.
func (l Listing) Empty() bool { return len(l.Users) <= 1 && !l.Has(acl.DefaultName) }

// Equal reports whether two listings are the same.
func (l Listing) Equal(o Listing) bool {
	return l.Addr == o.Addr && l.File == o.File && l.Saved == o.Saved && maps.Equal(l.Users, o.Users)
}

// Place names the file for an operator.
func (l Listing) Place() string { return l.File + " at " + cmp.Or(l.Addr, "this node") }

// Encode returns l as an array in RESP, or "" if it has no users.
func (l Listing) Encode() string {
	if len(l.Users) == 0 {
		return ""
	}
	words := []string{l.Addr, l.File, strconv.FormatBool(l.Saved)}
	for _, name := range slices.Sorted(maps.Keys(l.Users)) {
		words = append(words, name, l.Users[name])
	}
	return string(resp.AppendCommand(nil, words...))
}

// Parse is the inverse of Encode. For any other text, the result has no users.
func Parse(text string) Listing {
	words, _, _ := new(resp.Requests).Next([]byte(text))
	if len(words) < 3 || len(words)%2 == 0 {
		return Listing{Users: Users{}}
	}
	l := Listing{Addr: string(words[0]), File: string(words[1]), Saved: string(words[2]) == "true", Users: Users{}}
	for pair := range slices.Chunk(words[3:], 2) {
		l.Users[string(pair[0])] = string(pair[1])
	}
	return l
}

// Files is the listings of several nodes.
type Files []Listing

// Have reports whether a line of any file defines the user.
func (all Files) Have(name string) bool {
	return slices.ContainsFunc(all, func(l Listing) bool { return l.Has(name) })
}

// Count returns the number of files that give the user exactly these rules.
func (all Files) Count(name, rules string) (n int) {
	for _, l := range all {
		if l.Users[name] == rules {
			n++
		}
	}
	return n
}

// Merge returns every user of any file. The first file that has a user decides its permissions. The others add their
// passwords, so that a password can be changed one machine at a time.
func (all Files) Merge() Users {
	merged := Users{}
	for _, l := range all {
		for name, rules := range l.Users {
			if first := merged[name]; first != "" && first != rules {
				rules = withPasswords(first, rules)
			}
			merged[name] = rules
		}
	}
	return merged
}

// withPasswords adds to rules the passwords that log in by other. It keeps the order of ACL LIST, in which the
// passwords follow the two flags.
func withPasswords(rules, other string) string {
	words, others := strings.Split(rules, " "), strings.Split(other, " ")
	if others[0] != "on" || len(words) < 2 || words[1] == "nopass" {
		return rules
	}
	for _, word := range others {
		if strings.HasPrefix(word, "#") && !slices.Contains(words, word) {
			words = slices.Insert(words, 2, word)
		}
	}
	return strings.Join(words, " ")
}

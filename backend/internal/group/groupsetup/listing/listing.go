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

	HasGroupPassword bool // so the components need no nopass; only a node's own listing says this
}

// Generated is the File of users that only CONFIG REWRITE has written, under `holdfast serve`. Nodes of 0.4.0 send it too.
const Generated = "the file of CONFIG REWRITE"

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
		if Same(l.Users[name], rules) {
			n++
		}
	}
	return n
}

// First returns the first line that defines the user, or "".
func (all Files) First(name string) string {
	if i := slices.IndexFunc(all, func(l Listing) bool { return l.Has(name) }); i >= 0 {
		return all[i].Users[name]
	}
	return ""
}

// Grant reports whether every line of the user has the rights of these rules.
func (all Files) Grant(name, rules string) bool {
	return !slices.ContainsFunc(all.lines(name), func(text string) bool { return !SameRights(text, rules) })
}

// Open reports whether every line of the user has nopass.
func (all Files) Open(name string) bool {
	return !slices.ContainsFunc(all.lines(name), func(text string) bool { return !HasNoPass(text) })
}

// Support reports whether a line of the user has these rules, or one of their passwords.
func (all Files) Support(name, rules string) bool {
	passwords := parse(rules).passwords
	return all.Count(name, rules) > 0 || len(without(passwords, all.passwords(name, false))) < len(passwords)
}

// Merge returns the result of User for every user of any file.
func (all Files) Merge(rights Users) Users {
	merged := Users{}
	for _, l := range all {
		for name := range l.Users {
			if merged[name] == "" {
				merged[name] = all.User(name, rights[name])
			}
		}
	}
	return merged
}

// User returns the rules of a user with the given rights, or with those of its first line if they are "". It has the
// passwords of all lines, so that a password can be changed one machine at a time.
func (all Files) User(name, rights string) string {
	lines := all.lines(name)
	if len(lines) == 0 || len(lines) == 1 && (rights == "" || rights == lines[0]) {
		return cmp.Or(lines...)
	}
	user := parse(cmp.Or(rights, lines[0]))
	if name == acl.DefaultName && !all[0].HasGroupPassword {
		// The components may need this node's own nopass. But it must not give away what another line has put behind a password.
		first := parse(lines[0])
		if user.rights[noPass] = first.rights[noPass]; user.rights != first.rights && lines[0] != plainDefault && !all.Open(name) {
			user.rights[noPass] = ""
		}
	} else if !slices.ContainsFunc(lines, HasNoPass) {
		user.rights[noPass] = ""
	}
	user.passwords = all.passwords(name, isOn(user.String()) && slices.ContainsFunc(lines, isOn))
	return user.String()
}

func isOn(rules string) bool { return strings.HasPrefix(rules, "on ") }

// lines returns the different lines of a user.
func (all Files) lines(name string) (lines []string) {
	for _, l := range all {
		if text := l.Users[name]; text != "" && !slices.Contains(lines, text) {
			lines = append(lines, text)
		}
	}
	return lines
}

// passwords returns those of a user's lines. With onlyOn, it omits the lines by which nobody logs in.
func (all Files) passwords(name string, onlyOn bool) (hashes []string) {
	for _, text := range all.lines(name) {
		if !onlyOn || isOn(text) {
			hashes = append(hashes, parse(text).passwords...)
		}
	}
	return hashes
}

// Package listing describes the ACL users in the files of a group's nodes, and decides which users follow from them.
// It is pure: package groupsetup replicates the listings and applies the result.
package listing

import (
	"cmp"
	"maps"
	"reflect"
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

// Equal reports whether two sets have the same users. It takes no time for a set that was passed on unchanged.
func (all Users) Equal(other Users) bool { return identical(all, other) || maps.Equal(all, other) }

func identical(a, b Users) bool { return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer() }

// put gives a user a line, or none.
func (all Users) put(name, rules string) {
	if all[name] = rules; rules == "" {
		delete(all, name)
	}
}

// appendTo appends the users to some words, as one array in RESP.
func (all Users) appendTo(b []byte, words ...string) []byte {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		words = append(words, name, all[name])
	}
	return resp.AppendCommand(b, words...)
}

// cutUsers is the inverse of appendTo for n words. It returns no words if b does not begin with such an array.
func cutUsers(b []byte, n int) (head []string, users Users, rest []byte) {
	words, size, _ := new(resp.Requests).Next(b)
	if len(words) < n || (len(words)-n)%2 != 0 {
		return nil, Users{}, nil
	}
	for _, word := range words[:n] {
		head = append(head, string(word))
	}
	users = make(Users, len(words)/2)
	for pair := range slices.Chunk(words[n:], 2) {
		users[string(pair[0])] = string(pair[1])
	}
	return head, users, b[size:]
}

// File returns the users as ACL SAVE writes them.
func (all Users) File() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		b.WriteString("user " + name + " " + all[name] + "\n")
	}
	return b.String()
}

// Listing is what one node's files defined when the node last read or wrote them. Its maps are shared, and never change.
type Listing struct {
	Addr  string // the node's address; "" until the sentinels have told it
	File  string // what an operator has to edit
	Saved bool   // ACL SAVE or CONFIG REWRITE wrote it last, so it may be older than a deletion
	Users Users  // the lines that count; a report includes the default user, even if no line defines that

	History History
	Ignored Users // what the files have where other rules count (accept.go); "" stands for a missing line

	HasGroupPassword bool // so the components need no nopass; only a node's own listing says this
}

// Generated is the File of users that only CONFIG REWRITE has written, under `holdfast serve`. Nodes of 0.4.0 send it too.
const Generated = "the file of CONFIG REWRITE"

var plainDefault = acl.NewUsers().Default().Rules()

// Has reports whether a line defines the user.
func (l Listing) Has(name string) bool {
	return l.Users[name] != "" && (name != acl.DefaultName || l.Users[name] != plainDefault)
}

// Ignores reports whether the files have an old line of the user, or lack its line because they are old.
func (l Listing) Ignores(name string) bool {
	_, ignored := l.Ignored[name]
	return ignored
}

// Line returns the line that the files have for a user, whether it counts or not.
func (l Listing) Line(name string) string {
	if l.Ignores(name) {
		return l.Ignored[name]
	}
	return l.Users[name]
}

// Lines returns the result of Line for all users.
func (l Listing) Lines() Users {
	if len(l.Ignored) == 0 {
		return l.Users
	}
	lines := maps.Clone(l.Users)
	for name, line := range l.Ignored {
		lines.put(name, line)
	}
	return lines
}

// Empty reports whether no line defines a user.
func (l Listing) Empty() bool {
	return len(l.Users) <= 1 && !l.Has(acl.DefaultName) && len(l.Ignored) == 0
}

// Equal reports whether two listings are the same.
func (l Listing) Equal(o Listing) bool {
	return l.Addr == o.Addr && l.File == o.File && l.Saved == o.Saved && l.History.Version() == o.History.Version() &&
		l.Users.Equal(o.Users) && l.Ignored.Equal(o.Ignored)
}

// Place names the file for an operator.
func (l Listing) Place() string { return l.File + " at " + cmp.Or(l.Addr, "this node") }

// Encode returns l as two arrays in RESP, or "" if it has no users. Releases up to 0.5.0 read only the first.
func (l Listing) Encode() string {
	if len(l.Users)+len(l.Ignored) == 0 {
		return ""
	}
	b := l.Users.appendTo(nil, l.Addr, l.File, strconv.FormatBool(l.Saved))
	if len(l.History)+len(l.Ignored) > 0 {
		b = l.Ignored.appendTo(b, strings.Join(l.History, " "))
	}
	return string(b)
}

// Parse is the inverse of Encode. For any other text, the result has no users.
func Parse(text string) Listing {
	head, users, rest := cutUsers([]byte(text), 3)
	if head == nil {
		return Listing{Users: users}
	}
	l := Listing{Addr: head[0], File: head[1], Saved: head[2] == "true", Users: users}
	if head, ignored, _ := cutUsers(rest, 1); head != nil {
		l.History = strings.Fields(head[0])
		if len(ignored) > 0 {
			l.Ignored = ignored
		}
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

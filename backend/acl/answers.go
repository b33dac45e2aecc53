package acl

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// This file implements the ACL subcommands that nodes and sentinels share. args is always the complete
// request, with valid arity. Error texts match Redis's replies.

var errNotInt = errors.New("ERR value is not an integer or out of range")

func errUnknownSub(args [][]byte) error {
	return fmt.Errorf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try ACL HELP.", args[1])
}

// Help lists the ACL subcommands, each followed by its description.
var Help = []string{
	"CAT [<category>]", "List all categories, or the commands of one.",
	"DELUSER <username> [<username> ...]", "Delete users and close their connections.",
	"DRYRUN <username> <command> [<arg> ...]", "Check whether the user may run the command, without running it.",
	"GENPASS [<bits>]", "Generate a random password with the given number of bits (default 256).",
	"GETUSER <username>", "Show a user's permissions.",
	"LIST", "Show the users as lines of a configuration file.",
	"LOAD", "Read the users from the ACL file.",
	"LOG [<count> | RESET]", "Show or clear the log of denied requests.",
	"SAVE", "Write the users to the ACL file.",
	"SETUSER <username> <rule> [<rule> ...]", "Create or change a user.",
	"USERS", "List the names of the users.",
	"WHOAMI", "Return the user name of this connection.",
}

// Cat implements ACL CAT [category]. Without a category it returns all category names. Otherwise it
// returns the names of the given commands that belong to the category.
func Cat(args [][]byte, known []*command.Command) (names []string, err error) {
	if len(args) == 2 {
		return command.CategoryNames(), nil
	}
	category := command.Category(string(args[2]))
	switch {
	case len(args) > 3:
		return nil, errUnknownSub(args)
	case category == 0:
		return nil, fmt.Errorf("ERR Unknown category '%.128s'", args[2])
	}
	for _, c := range known {
		if c.In(category) {
			names = append(names, c.Full)
		}
	}
	return names, nil
}

// NewPassword implements ACL GENPASS [bits].
func NewPassword(args [][]byte) (string, error) {
	bits := GenPassDefault
	if len(args) > 3 {
		return "", errUnknownSub(args)
	}
	if len(args) == 3 {
		v, err := strconv.Atoi(string(args[2]))
		if err != nil {
			return "", errNotInt
		}
		bits = v
	}
	if bits <= 0 || bits > GenPassBits {
		return "", fmt.Errorf("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to %d", GenPassBits)
	}
	return GenPass(bits), nil
}

// DryRun implements ACL DRYRUN user command [arg …]. It returns the reason for a denial, or "" if the request
// is allowed. find returns a request's command, or nil if the command is unknown.
func (u *Users) DryRun(args [][]byte, find func(request [][]byte) *command.Command) (denied string, err error) {
	user, request := u.Resolve(string(args[2])), args[3:]
	if user == nil {
		return "", fmt.Errorf("ERR User '%s' not found", args[2])
	}
	c := find(request)
	switch {
	case c == nil:
		return "", fmt.Errorf("ERR Command '%s' not found", request[0])
	case !c.ArityOK(len(request)):
		return "", fmt.Errorf("ERR wrong number of arguments for '%s' command", c.Full)
	}
	if d := user.Check(c, request); !d.OK() {
		return d.FullText(user, c, request), nil
	}
	return "", nil
}

// Answer implements ACL LOG [count | RESET]. It returns the newest entries, or for RESET no entries and reset = true.
func (l *Log) Answer(args [][]byte) (entries []Entry, reset bool, err error) {
	switch {
	case len(args) > 3:
		return nil, false, errUnknownSub(args)
	case len(args) == 2:
		return l.Newest(10), false, nil
	case strings.EqualFold(string(args[2]), "reset"):
		l.Reset()
		return nil, true, nil
	}
	count, err := strconv.Atoi(string(args[2]))
	if err != nil {
		return nil, false, errNotInt
	}
	return l.Newest(count), false, nil
}

// Line returns the user as ACL LIST shows it, and as a line of an ACL file.
func (u *User) Line() string { return "user " + u.name + " " + u.Rules() }

// AppendUser appends the reply to ACL GETUSER for a user.
func AppendUser(b []byte, proto int, u *User) []byte { return AppendUserFor(b, proto, u, nil) }

// AppendUserFor is like AppendUser, but lists no passwords if the one who asks may do so only as a proxy.
func AppendUserFor(b []byte, proto int, u, asker *User) []byte {
	passwords := u.Passwords()
	if asker.OnlyProxy(command.Named("acl|getuser")) {
		passwords = nil
	}
	grants := u.Grants()
	b = resp.AppendMap(b, proto, 6)
	flags := u.Flags()
	b = resp.AppendSet(resp.AppendBulkString(b, "flags"), proto, len(flags))
	for _, f := range flags {
		b = resp.AppendBulkString(b, f)
	}
	b = resp.AppendArray(resp.AppendBulkString(b, "passwords"), len(passwords))
	for _, p := range passwords {
		b = resp.AppendBulkString(b, p)
	}
	b = appendGrant(b, grants[0])
	b = resp.AppendArray(resp.AppendBulkString(b, "selectors"), len(grants)-1)
	for _, g := range grants[1:] {
		b = appendGrant(resp.AppendMap(b, proto, 3), g)
	}
	return b
}

func appendGrant(b []byte, g Grant) []byte {
	for _, field := range [...][2]string{{"commands", g.Commands}, {"keys", g.Keys}, {"channels", g.Channels}} {
		b = resp.AppendBulkString(resp.AppendBulkString(b, field[0]), field[1])
	}
	return b
}

// AppendEntries appends the reply to ACL LOG with these entries. now is the Unix time in ms.
func AppendEntries(b []byte, proto int, entries []Entry, now int64) []byte {
	b = resp.AppendArray(b, len(entries))
	for i := range entries {
		b = entries[i].append(b, proto, now)
	}
	return b
}

func (e *Entry) append(b []byte, proto int, now int64) []byte {
	number := func(name string, v int64) { b = resp.AppendInt(resp.AppendBulkString(b, name), v) }
	text := func(name, v string) { b = resp.AppendBulkString(resp.AppendBulkString(b, name), v) }
	age := strconv.FormatFloat(float64(max(0, now-e.Updated))/1000, 'f', -1, 64)
	b = resp.AppendMap(b, proto, 10)
	number("count", e.Count)
	text("reason", e.Reason.String())
	text("context", e.Context.String())
	text("object", e.Object)
	text("username", e.User)
	b = resp.AppendDouble(resp.AppendBulkString(b, "age-seconds"), proto, []byte(age))
	text("client-info", e.Client)
	number("entry-id", e.ID)
	number("timestamp-created", e.Created)
	number("timestamp-last-updated", e.Updated)
	return b
}

package api

import (
	"slices"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/internal/localconf"
)

// aclSubcommands maps ACL subcommands to handlers. Each handler receives the whole request.
var aclSubcommands map[string]func(c *conn, request [][]byte)

func init() {
	aclSubcommands = map[string]func(c *conn, request [][]byte){
		"cat":     aclInspect,
		"deluser": aclDelUser,
		"dryrun":  aclInspect,
		"genpass": aclInspect,
		"getuser": aclInspect,
		"help":    func(c *conn, _ [][]byte) { c.lines(command.HelpLines("acl", acl.Help)) },
		"list":    aclInspect,
		"load":    aclLoad,
		"log":     aclLog,
		"save":    aclSave,
		"setuser": aclSetUser,
		"users":   aclInspect,
		"whoami":  aclInspect,
	}
}

func aclCommand(c *conn, args [][]byte) {
	aclSubcommands[strings.ToLower(string(args[0]))](c, slices.Concat([][]byte{[]byte("ACL")}, args))
}

// known returns the commands and subcommands that a sentinel runs.
func known() (all []*command.Command) {
	for name := range commands {
		c := command.FindAtSentinel([][]byte{[]byte(name)})
		all = append(append(all, c), c.Subs...)
	}
	all = slices.DeleteFunc(all, func(c *command.Command) bool { return !runs(c) })
	slices.SortFunc(all, func(a, b *command.Command) int { return strings.Compare(a.Full, b.Full) })
	return all
}

// runs reports whether the sentinel implements a command. Some CLIENT subcommands are missing.
func runs(c *command.Command) bool {
	if c.Parent != nil && c.Parent.Name == "client" {
		return clientSubcommands[strings.ToUpper(c.Name)] != nil
	}
	parent := c
	if c.Parent != nil {
		parent = c.Parent
	}
	return commands[strings.ToUpper(parent.Name)] != nil
}

func aclInspect(c *conn, request [][]byte) {
	find := func(request [][]byte) *command.Command {
		if cmd := command.FindAtSentinel(request); cmd != nil && runs(cmd) && !lacksSub(cmd, request) {
			return cmd
		}
		return nil
	}
	out, err := acl.Inspector{Users: c.server.Users, Caller: c.user, Known: known, Find: find}.Append(c.out, c.proto, request)
	if c.out = out; err != nil {
		c.fail(err.Error())
	}
}

func aclDelUser(c *conn, request [][]byte) {
	names, deleted := stringsOf(request[2:]), []*acl.User{}
	if slices.Contains(names, acl.DefaultName) {
		c.fail("ERR The 'default' user cannot be removed")
		return
	}
	for _, name := range names {
		if user := c.server.Users.Delete(name); user != nil {
			deleted = append(deleted, user)
		}
	}
	c.server.closeUsers(c, deleted...)
	c.server.warnOfLockout()
	c.out = resp.AppendInt(c.out, int64(len(deleted)))
}

// aclLoad handles ACL LOAD. It closes the connections of users that the file does not define.
func aclLoad(c *conn, _ [][]byte) {
	s := c.server
	from := localconf.Users(s.Settings.Config())
	if from.File == "" {
		c.fail(userconf.NoFile)
		return
	}
	removed, err := from.Load(s.Users)
	if s.Settings.NoteACLFile(err); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.server.closeUsers(c, removed...)
	c.server.rulesChanged(c)
	c.ok()
}

func aclLog(c *conn, request [][]byte) {
	d := &c.server.denials
	d.Lock()
	defer d.Unlock()
	entries, reset, err := d.Answer(request)
	switch {
	case err != nil:
		c.fail(err.Error())
	case reset:
		c.ok()
	default:
		c.out = acl.AppendEntries(c.out, c.proto, entries, time.Now().UnixMilli())
	}
}

func aclSave(c *conn, _ [][]byte) {
	s := c.server
	to := localconf.Users(s.Settings.Config())
	if to.File == "" {
		c.fail(userconf.NoFile)
		return
	}
	err := to.Save(s.Users)
	if s.Settings.NoteACLFile(err); err != nil {
		s.Log.Warn("Writing ACL file for ACL SAVE: " + err.Error())
		c.fail(userconf.SaveReply(err, userconf.NotSaved))
		return
	}
	c.ok()
}

func aclSetUser(c *conn, request [][]byte) {
	if _, err := c.server.Users.Set(string(request[2]), stringsOf(request[3:])); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	passwords := c.server.Settings.Config().Passwords
	if replaced := userconf.ReplacedBy(string(request[2]), stringsOf(request[3:]), passwords); replaced != "" {
		c.server.Replaced.Store(replaced)
		for _, notice := range replaced.Notices(c.server.Users, passwords) {
			c.server.Log.Warn(notice.Text)
		}
	}
	c.server.rulesChanged(c)
	c.ok()
}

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
		"cat":     aclCat,
		"deluser": aclDelUser,
		"dryrun":  aclDryRun,
		"genpass": aclGenPass,
		"getuser": aclGetUser,
		"help":    func(c *conn, _ [][]byte) { c.lines(command.HelpLines("acl", acl.Help)) },
		"list":    aclList((*acl.User).Listed),
		"load":    aclLoad,
		"log":     aclLog,
		"save":    aclSave,
		"setuser": aclSetUser,
		"users":   aclList((*acl.User).Name),
		"whoami":  func(c *conn, _ [][]byte) { c.out = resp.AppendBulkString(c.out, c.user.Name()) },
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

func aclCat(c *conn, request [][]byte) {
	names, err := acl.Cat(request, known())
	if err != nil {
		c.fail(err.Error())
		return
	}
	c.bulks(names)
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

func aclDryRun(c *conn, request [][]byte) {
	denied, err := c.server.Users.DryRun(request, func(request [][]byte) *command.Command {
		if cmd := command.FindAtSentinel(request); cmd != nil && runs(cmd) && !lacksSub(cmd, request) {
			return cmd
		}
		return nil
	})
	switch {
	case err != nil:
		c.fail(err.Error())
	case denied != "":
		c.out = resp.AppendBulkString(c.out, denied)
	default:
		c.ok()
	}
}

func aclGenPass(c *conn, request [][]byte) {
	password, err := acl.NewPassword(request)
	if err != nil {
		c.fail(err.Error())
		return
	}
	c.out = resp.AppendBulkString(c.out, password)
}

func aclGetUser(c *conn, request [][]byte) {
	user := c.server.Users.Find(string(request[2]))
	if user == nil {
		c.out = resp.AppendNull(c.out, c.proto)
		return
	}
	c.out = acl.AppendUserFor(c.out, c.proto, user, c.user)
}

func aclList(text func(*acl.User) string) func(c *conn, _ [][]byte) {
	return func(c *conn, _ [][]byte) {
		var all []string
		for _, u := range c.server.Users.All() {
			all = append(all, text(u))
		}
		c.bulks(all)
	}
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
	if err != nil {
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
	if err := to.Save(s.Users); err != nil {
		s.Log.Warn("Writing ACL file for ACL SAVE: " + err.Error())
		c.fail(userconf.NotSaved)
		return
	}
	c.ok()
}

func aclSetUser(c *conn, request [][]byte) {
	if _, err := c.server.Users.Set(string(request[2]), stringsOf(request[3:])); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.server.rulesChanged(c)
	c.ok()
}

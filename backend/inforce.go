package backend

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// nativeConfig implements HOLDFAST CONFIG, which explains this node's settings and users, and HOLDFAST CONFIG RESET name …,
// which undoes CONFIG SET. At the master that also ends the group's and the proxies' values.
func nativeConfig(s *session, x *commands.Ctx) {
	n, args := s.node, texts(x.Args[2:])
	switch {
	case len(args) == 0:
		text, _ := json.Marshal(append(n.Settings.Explain(), n.setup.ExplainUsers()...)) // no field can fail to marshal
		x.Bulk(text)
	case asksForACLFile(s, x.Args):
		file, digest, unread := n.setup.ACLFileState()
		x.Strings([]string{file, digest, strconv.FormatBool(unread)})
	case len(args) < 2 || !strings.EqualFold(args[0], "reset") || slices.Contains(args, "requirepass"):
		x.Err(errSyntax)
	case !s.user.Check(configSetCommand, [][]byte{[]byte("config"), []byte("set"), x.Args[3], nil}).OK():
		x.Err("NOPERM User " + s.user.Name() + " has no permissions to run the 'config|set' command")
	case n.Loading.Load():
		x.Err(loadingText)
	default:
		if err := resetUsers(s, args[1:]); err != nil {
			x.Err(err.Error())
			return
		}
		n.setup.Unset(args[1:])
		n.setup.AwaitLast()
		err := n.Settings.Reset(slices.DeleteFunc(args[1:], n.setup.Holds), true, func(configured ...conf.Pair) error {
			return n.changeSettings(configured, s.isTrusted(n.Config().EnableProtectedConfigs), conf.FromFile)
		})
		if reportSettings(n); err != nil {
			x.Err("ERR " + err.Error())
			return
		}
		x.OK()
	}
}

var configSetCommand = command.Named("config|set")

// asksForACLFile reports whether a request is HOLDFAST CONFIG ACLFILE, from a user who may run ACL LOAD. A proxy sends it
// for that command, so it needs no permission of its own.
func asksForACLFile(s *session, args [][]byte) bool {
	return slices.EqualFunc(args, []string{"holdfast", "config", "aclfile"}, func(arg []byte, word string) bool { return strings.EqualFold(string(arg), word) }) &&
		s.user.Check(command.Named("acl|load"), [][]byte{[]byte("acl"), []byte("load")}).OK()
}

// resetUsers gives the users among the names of HOLDFAST CONFIG RESET back to the files.
func resetUsers(s *session, names []string) error {
	for _, name := range names {
		user, isUser := strings.CutPrefix(name, protocol.UserPrefix)
		if !isUser {
			continue
		}
		if !maySetUsers(s) {
			return errors.New("NOPERM User " + s.user.Name() + " has no permissions to run the 'acl|setuser' command")
		}
		if err := s.node.setup.ResetUser(user); err != nil {
			return errors.New("ERR " + err.Error())
		}
	}
	return nil
}

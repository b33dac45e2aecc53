package acl

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// Inspector answers the ACL subcommands that change nothing: CAT, DRYRUN, GENPASS, GETUSER, LIST, USERS and WHOAMI.
type Inspector struct {
	Users  *Users
	Caller *User
	Known  func() []*command.Command               // the commands that the server runs
	Find   func(request [][]byte) *command.Command // returns nil for any other
}

// Append appends the reply to the request args to b. After an error, b is unchanged and the error's text is the reply.
func (in Inspector) Append(b []byte, proto int, args [][]byte) (_ []byte, err error) {
	var text string
	var list []string
	switch strings.ToLower(string(args[1])) {
	case "cat":
		list, err = Cat(args, in.Known())
	case "dryrun":
		if text, err = in.Users.DryRun(args, in.Find); text == "" && err == nil {
			return resp.AppendSimple(b, "OK"), nil
		}
	case "genpass":
		text, err = NewPassword(args)
	case "getuser":
		if user := in.Users.Resolve(string(args[2])); user != nil {
			return AppendUserFor(b, proto, user, in.Caller), nil
		}
		return resp.AppendNull(b, proto), nil
	case "list":
		for _, u := range in.Users.All() {
			list = append(list, u.Listed())
		}
	case "users":
		for _, u := range in.Users.All() {
			list = append(list, u.Name())
		}
	case "whoami":
		return resp.AppendBulkString(b, in.Caller.Name()), nil
	}
	switch {
	case err != nil:
		return b, err
	case text != "":
		return resp.AppendBulkString(b, text), nil
	}
	return resp.AppendCommand(b, list...), nil
}

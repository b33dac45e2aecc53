package backend

import (
	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store/types"
)

var connectionRows = []row{
	{"ping", ping},
	{"echo", func(_ *session, x *commands.Ctx) { x.Bulk(x.Args[1]) }},
	{"auth", auth},
	{"hello", hello},
	{"select", selectDB},
	{"quit", func(s *session, x *commands.Ctx) { x.OK(); s.closing = true }},
	{"reset", reset},
}

func ping(s *session, x *commands.Ctx) {
	switch {
	case len(x.Args) > 2:
		x.Err("ERR wrong number of arguments for 'ping' command")
	case s.subs != nil && s.proto < 3:
		x.Array(2)
		x.BulkString("pong")
		if len(x.Args) == 2 {
			x.Bulk(x.Args[1])
		} else {
			x.BulkString("")
		}
	case len(x.Args) == 2:
		x.Bulk(x.Args[1])
	default:
		x.Simple("PONG")
	}
}

const wrongPass = "WRONGPASS invalid username-password pair or user is disabled."

func auth(s *session, x *commands.Ctx) {
	user, password := []byte(acl.DefaultName), x.Args[1]
	switch {
	case len(x.Args) > 3:
		x.Err(errSyntax)
		return
	case len(x.Args) == 3:
		user, password = x.Args[1], x.Args[2]
	case !s.node.users.ExpectsPassword(password):
		s.login = acl.LoginOf(acl.DefaultName, string(password)) // remember the login, to check later whether a newly set password would reject this client (users.go)
		x.Err("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
		return
	}
	if s.logIn(x, user, password) {
		x.OK()
	}
}

func hello(s *session, x *commands.Ctx) {
	h, err := command.ParseHello(x.Args[1:], s.proto, s.name)
	if err != nil {
		x.Err(err.Error())
		return
	}
	if h.Login != nil && !s.logIn(x, h.Login[0], h.Login[1]) {
		return
	}
	if !s.authed {
		x.Err("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	s.proto, s.name, x.Proto = h.Proto, h.Name, h.Proto
	s.greet(x)
}

func (s *session) greet(x *commands.Ctx) {
	name := "replica"
	if s.node.Role.Kind == role.Master {
		name = "master"
	}
	zone := s.node.Config().Zone
	x.Map(7 + min(1, len(zone)))
	x.BulkString("server")
	x.BulkString("redis")
	x.BulkString("version")
	x.BulkString(s.node.features.RedisVersion())
	x.BulkString("proto")
	x.Int(int64(s.proto))
	x.BulkString("id")
	x.Int(s.id)
	x.BulkString("mode")
	x.BulkString("standalone")
	x.BulkString("role")
	x.BulkString(name)
	x.BulkString("modules")
	x.Array(0)
	if zone != "" {
		x.BulkString("availability_zone")
		x.BulkString(zone)
	}
}

func selectDB(s *session, x *commands.Ctx) {
	v, ok := types.ParseInt(x.Args[1])
	switch {
	case !ok:
		x.Err(errNotInt)
	case v < 0 || v >= int64(s.node.Config().Databases):
		x.Err("ERR DB index is out of range")
	default:
		s.db = int(v)
		x.OK()
	}
}

func reset(s *session, x *commands.Ctx) {
	s.endMulti()
	s.unwatch()
	s.unsubscribeAll()
	s.untrack()
	s.endMonitor()
	s.db, s.proto, x.Proto, s.name, s.replyMode = 0, 2, 2, "", replyOn
	s.noEvict, s.noTouch = false, false
	s.logOut()
	x.Simple("RESET")
}

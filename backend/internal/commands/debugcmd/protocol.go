package debugcmd

import (
	"strings"

	"holdfast/backend/internal/commands"
)

// Protocol replies with one value of the requested kind of RESP. For a push it gives only the reply:
// the push itself must stay outside the reply to EXEC, so the caller sends it.
func Protocol(x *commands.Ctx) {
	switch strings.ToLower(string(x.Args[2])) {
	case "string":
		x.BulkString("Hello World")
	case "integer":
		x.Int(12345)
	case "double":
		x.Double(3.141)
	case "null":
		x.Null()
	case "array":
		x.Array(3)
		for i := range 3 {
			x.Int(int64(i))
		}
	case "set":
		x.Set(3)
		for i := range 3 {
			x.Int(int64(i))
		}
	case "map":
		x.Map(3)
		for i := range 3 {
			x.Int(int64(i))
			protocolBool(x, i == 1)
		}
	case "attrib":
		if x.Proto > 2 {
			x.Out = append(x.Out, "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n"...)
		}
		x.BulkString("Some real reply following the attribute")
	case "push":
		if x.Proto < 3 {
			x.Err("ERR RESP2 is not supported by this command")
			return
		}
		x.BulkString("Some real reply following the push reply")
	case "verbatim":
		reply(x, "This is a verbatim\nstring")
	case "true":
		protocolBool(x, true)
	case "false":
		protocolBool(x, false)
	case "bignum":
		if x.Proto > 2 {
			x.Out = append(x.Out, "(1234567999999999999999999999999999999\r\n"...)
		} else {
			x.BulkString("1234567999999999999999999999999999999")
		}
	default:
		x.Err("ERR Wrong protocol type name. Please use one of the following: string|integer|double|null|array|set|map|attrib|push|verbatim|true|false")
	}
}

func protocolBool(x *commands.Ctx, v bool) {
	switch {
	case x.Proto < 3:
		x.Flag(v)
	case v:
		x.Out = append(x.Out, "#t\r\n"...)
	default:
		x.Out = append(x.Out, "#f\r\n"...)
	}
}

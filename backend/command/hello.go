package command

import (
	"errors"
	"slices"
	"strconv"
)

// Hello holds the settings that a connection has after HELLO.
type Hello struct {
	Proto int
	Name  string
	Login [][]byte // user and password, which share the request's memory; nil without AUTH
}

// ParseHello parses the arguments after HELLO, for a connection that has the given protocol and name. The text of an
// error is the reply.
func ParseHello(args [][]byte, proto int, name string) (h Hello, err error) {
	h = Hello{Proto: proto, Name: name}
	if len(args) > 0 {
		v, ok := strictInt(args[0])
		if !ok {
			return h, errors.New("ERR Protocol version is not an integer or out of range")
		}
		if v != 2 && v != 3 {
			return h, errors.New("NOPROTO unsupported protocol version")
		}
		h.Proto, args = int(v), args[1:]
	}
	for len(args) > 0 && err == nil {
		switch {
		case isWord(args[0], "auth") && len(args) >= 3:
			h.Login, args = args[1:3], args[3:]
		case isWord(args[0], "setname") && len(args) >= 2:
			err = CheckClientName(args[1])
			h.Name, args = string(args[1]), args[2:]
		default:
			err = errors.New("ERR Syntax error in HELLO option '" + string(args[0]) + "'")
		}
	}
	return h, err
}

// CheckClientName returns the error of CLIENT SETNAME for a name that would break the lines of CLIENT LIST.
func CheckClientName(name []byte) error {
	if slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' }) {
		return errors.New("ERR Client names cannot contain spaces, newlines or special characters.")
	}
	return nil
}

// strictInt parses an integer as Redis does: without a plus sign or leading zeros.
func strictInt(word []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(word), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(word)
}

package command

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// ClientFilter holds the options of CLIENT LIST or CLIENT KILL. The zero value matches every client.
type ClientFilter struct {
	IDs                   []int64
	Addr, LocalAddr, User *string // nil without the option; an empty value is compared like any other
	Type                  string  // normal, pubsub, master or replica
	MaxAge                int64   // only connections of at least this many seconds match
	SkipMe                bool

	Local   bool // LOCAL precedes the options: only the applications connected to this process are meant
	OldForm bool // CLIENT KILL addr, which replies with OK or an error instead of a count
}

// Client is what a ClientFilter needs to know about a connection.
type Client struct {
	ID, Age                     int64 // Age is in seconds
	Addr, LocalAddr, User, Type string
	IsCaller                    bool
}

// Matches reports whether the options select c.
func (f *ClientFilter) Matches(c Client) bool {
	same := func(want *string, have string) bool { return want == nil || *want == have }
	return same(f.Addr, c.Addr) && same(f.LocalAddr, c.LocalAddr) && same(f.User, c.User) &&
		(f.IDs == nil || slices.Contains(f.IDs, c.ID)) && (f.Type == "" || f.Type == c.Type) &&
		max(c.Age, 0) >= f.MaxAge && !(f.SkipMe && c.IsCaller)
}

var errSyntax = errors.New("ERR syntax error")

// ParseClientList parses the arguments after CLIENT LIST. The text of an error is the reply.
func ParseClientList(args [][]byte) (f ClientFilter, err error) {
	if len(args) > 0 && isWord(args[0], "local") {
		f.Local, args = true, args[1:]
	}
	switch {
	case len(args) == 2 && isWord(args[0], "type"):
		f.Type, err = clientType(string(args[1]))
	case len(args) > 1 && isWord(args[0], "id"):
		for _, word := range args[1:] {
			id, ok := strictInt(word)
			if !ok {
				return f, errors.New("ERR Invalid client ID")
			}
			f.IDs = append(f.IDs, id)
		}
	case len(args) > 0:
		err = errSyntax
	}
	return f, err
}

// ParseClientKill parses the arguments after CLIENT KILL. The text of an error is the reply. As in Redis, the first
// bad option decides the error, and the last of a repeated option counts.
func ParseClientKill(args [][]byte, isUser func(name string) bool) (f ClientFilter, err error) {
	if len(args) > 1 && isWord(args[0], "local") {
		f.Local, args = true, args[1:]
	}
	if len(args) == 1 {
		f.Addr, f.OldForm = new(string(args[0])), true
		return f, nil
	}
	for f.SkipMe = true; len(args) > 0 && err == nil; args = args[2:] {
		if len(args) == 1 {
			return f, errSyntax
		}
		err = f.set(strings.ToLower(string(args[0])), args[1], isUser)
	}
	return f, err
}

func (f *ClientFilter) set(option string, word []byte, isUser func(string) bool) (err error) {
	value := string(word)
	number, isNumber := strictInt(word)
	switch option {
	case "id":
		if f.IDs = []int64{number}; !isNumber || number <= 0 {
			return errors.New("ERR client-id should be greater than 0")
		}
	case "addr":
		f.Addr = &value
	case "laddr":
		f.LocalAddr = &value
	case "user":
		if f.User = &value; !isUser(value) {
			return errors.New("ERR No such user '" + value + "'")
		}
	case "type":
		f.Type, err = clientType(value)
	case "maxage":
		if !isNumber {
			return errors.New("ERR maxage is not an integer or out of range")
		}
		if f.MaxAge = number; number <= 0 {
			return errors.New("ERR maxage should be greater than 0")
		}
	case "skipme":
		if f.SkipMe = isWord(word, "yes"); !f.SkipMe && !isWord(word, "no") {
			return errSyntax
		}
	default:
		return errSyntax
	}
	return err
}

func clientType(word string) (string, error) {
	switch kind := strings.ToLower(word); kind {
	case "normal", "pubsub", "master", "replica":
		return kind, nil
	case "primary":
		return "master", nil
	case "slave":
		return "replica", nil
	}
	return "", errors.New("ERR Unknown client type '" + word + "'")
}

func isWord(arg []byte, word string) bool { return bytes.EqualFold(arg, []byte(word)) }

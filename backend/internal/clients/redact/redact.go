// Package redact hides the passwords in requests that MONITOR and SLOWLOG show.
package redact

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/conf"
)

// Word returns argument i of a request, or a placeholder if it is secret.
func Word(c *command.Command, args [][]byte, i int) []byte {
	if isSecret(c, args, i) {
		return []byte("(redacted)")
	}
	return args[i]
}

// isSecret reports whether word i of a request is a password or names a user.
func isSecret(c *command.Command, args [][]byte, i int) bool {
	if i == 0 {
		return false
	}
	switch c.Full {
	case "auth":
		return true
	case "hello":
		return follows(args, i, 2, "auth", 1)
	case "migrate":
		return i > 5 && (follows(args, i, 1, "auth", 6) || follows(args, i, 2, "auth2", 6))
	case "config|set":
		d := conf.Lookup(conf.Node, string(args[i-1]))
		return i > 2 && i%2 == 1 && d != nil && d.Has(conf.Secret)
	case "acl|setuser", "acl|getuser", "acl|deluser":
		return i > 1
	}
	return false
}

// follows reports whether args[i] is one of the n arguments after the keyword option. The search for
// the keyword starts at args[from] and stops at MIGRATE's KEYS keyword, after which all arguments are
// key names.
func follows(args [][]byte, i, n int, option string, from int) bool {
	for at := from; at < i; at++ {
		word := string(args[at])
		if strings.EqualFold(word, "keys") {
			return false
		}
		if strings.EqualFold(word, option) {
			return i <= at+n
		}
	}
	return false
}

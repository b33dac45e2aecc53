package userconf

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/protocol"
)

// Replaced identifies the passwords of the `password` directive that a command has tried to take from the default
// user. It has only 16 bits of each hash, because it is stored with the data, and these passwords are not.
type Replaced string

const fingerprintLen = 4

func hashOf(password string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(password))) }

// ReplacedBy returns those of the group's passwords that the rules of an ACL SETUSER would end in Redis.
func ReplacedBy(user string, rules, passwords []string) Replaced {
	var all []string
	for _, p := range passwords {
		hash := hashOf(p)
		ends := func(rule string) bool {
			return rule == "<"+p || rule == "!"+hash || slices.Contains([]string{"reset", "resetpass", "nopass"}, strings.ToLower(rule))
		}
		if user == acl.DefaultName && slices.ContainsFunc(rules, ends) {
			all = append(all, hash[:fingerprintLen])
		}
	}
	return Replaced(strings.Join(all, " "))
}

func (r Replaced) has(password string) bool {
	return strings.Contains(string(r), hashOf(password)[:fingerprintLen])
}

// Finish returns the default user's rules without the group's passwords, if none of those is a replaced one any more.
func (r Replaced) Finish(rules string, passwords []string) string {
	if !slices.ContainsFunc(passwords, r.has) {
		for _, p := range passwords {
			rules = strings.Replace(rules, " #"+hashOf(p), "", 1)
		}
	}
	return rules
}

// Notices returns a notice if the default user's rules have a new password, and a replaced one is still among the group's.
func (r Replaced) Notices(users *acl.Users, passwords []string) (cs protocol.Conditions) {
	rules := users.Default().Rules()
	works := func(p string) bool { return r.has(p) && !strings.Contains(rules, hashOf(p)) }
	if strings.Contains(rules, " #") && slices.ContainsFunc(passwords, works) {
		cs.Noticef("old-password", "a command has given the default user a new password, but the group's old password still logs in with all rights. "+
			"To end it, edit the password file and reload every machine three times: add the new password as a second line, move it to the top, "+
			`and delete the old line (security.md, "Change the password"). ACL SETUSER default resetpass takes the new password back instead`)
	}
	return cs
}

package redistest

import (
	"regexp"
	"strings"
)

// Patterns for the ACL messages whose wording differs between Redis 7.0 and 7.2.
var (
	whoHasNot  = regexp.MustCompile(`(?i)(User \S+|this user) has no permissions to run`)
	noAccess   = regexp.MustCompile(`(?i)(this user has )?no permissions to access (one of the (keys|channels) used as arguments|a (key|channel))`)
	whoCannot  = regexp.MustCompile(`(?i)((User \S+|this user) has no permissions to access) the`)
	scriptFail = regexp.MustCompile(`ERR (ACL failure in script:|The user executing the script) .*`)
	commandSet = regexp.MustCompile(`[-+]@all( [-+][^\s)\]]+)*`)
	sanitize   = strings.NewReplacer(" sanitize-payload", "", "sanitize-payload | ", "", " | sanitize-payload", "")
)

// WithoutACLTexts normalizes the ACL messages that differ between Redis 7.0 and 7.2 in a printed reply, for
// tests that compare with 7.0.
func WithoutACLTexts(reply string) string {
	reply = whoHasNot.ReplaceAllString(reply, "nobody may run")
	reply = noAccess.ReplaceAllString(reply, "no access")
	reply = whoCannot.ReplaceAllString(reply, "no access to the")
	reply = scriptFail.ReplaceAllString(reply, "script")
	return commandSet.ReplaceAllString(sanitize.Replace(reply), "@all…")
}

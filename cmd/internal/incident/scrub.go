package incident

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/backend/resp"
	"holdfast/conf"
)

// private matches from where a line may have data or a secret: a quote other than an apostrophe, a token, a password's
// hash, or a control character. Errors quote keys and arguments, not always with escapes, so the rest of the line goes too.
var private = regexp.MustCompile(`("|\B'|\x60|hf1_|[0-9a-f]{64}|[^\P{Cc}\n\t]).*`)

// Scrub makes the components' own sentences safe to publish.
func Scrub(text string) string { return private.ReplaceAllString(conf.HideURLPasswords(text), "[…]") }

var (
	numbers = regexp.MustCompile(`^(([\w.]+=)?-?[\d.]+[%BKMGT]?(,|$))+$`)
	// textFields are the fields of INFO that have only names, addresses and the program's own words.
	textFields = regexp.MustCompile(`^(\w+_(version|status|policy)|os|role|backend|master_host|(slave|master)\d+|holdfast_raft_(id|leader|state))$`)
	// knownErrors leaves out the codes that scripts make up, which can be data.
	knownErrors = regexp.MustCompile(`^errorstat_(ERR|OOM|BUSY|LOADING|READONLY|MASTERDOWN|MISCONF|NOAUTH|NOPERM|NOREPLICAS|NOSCRIPT|WRONGPASS|WRONGTYPE)$`)
)

// metricsOf returns the fields of INFO that are numbers, or known to be harmless.
func metricsOf(info resp.Info) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(info)) {
		if (numbers.MatchString(info[name]) || textFields.MatchString(name)) && (!strings.HasPrefix(name, "errorstat_") || knownErrors.MatchString(name)) {
			b.WriteString(name + ":" + info[name] + "\n")
		}
	}
	return b.String()
}

package conf

import (
	"regexp"
	"strings"
)

// A release refuses a file that has a directive which it does not know. The operator removes those from the files
// that they wrote before going back, but those that `holdfast serve` generates stay as they are. There the
// directives are therefore masked as comments, which only this and later releases read.
const (
	generatedHeader = "# holdfast serve and the component update this file."
	maskPrefix      = "# holdfast, for newer releases: "
	maskPrefix050   = "# holdfast, for 0.5.0 and later: " // 0.4.0 reads what has maskPrefix
)

// maskable matches the lines of the directives that are newer than the first release with `holdfast serve`.
var maskable = regexp.MustCompile(`(?m)^(backup-[a-z-]+|tls-group-[a-z-]+|tls-auth-clients-user|availability-zone|adaptive-scheduling) = `)

// IsMasked reports whether the files that `holdfast serve` generates hide a directive from earlier releases.
func IsMasked(name string) bool { return maskable.MatchString(name + " = ") }

var maskable050 = regexp.MustCompile(`(?m)^compare-interval = `)

// IsMasked050 is like IsMasked for the directives that are hidden from all releases before 0.5.0.
func IsMasked050(name string) bool { return maskable050.MatchString(name + " = ") }

// masked returns the text to write to a file.
func masked(text string) string {
	if !strings.HasPrefix(text, generatedHeader) {
		return text
	}
	return maskable.ReplaceAllString(maskable050.ReplaceAllString(text, maskPrefix050+"$0"), maskPrefix+"$0")
}

// unmasked returns the text to parse or edit.
func unmasked(text string) string {
	return strings.NewReplacer("\n"+maskPrefix, "\n", "\n"+maskPrefix050, "\n").Replace(text)
}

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
)

// maskable matches the lines of the directives that are newer than the first release with `holdfast serve`.
var maskable = regexp.MustCompile(`(?m)^(backup-[a-z-]+|tls-group-[a-z-]+|tls-auth-clients-user|availability-zone|adaptive-scheduling) = `)

// IsMasked reports whether the files that `holdfast serve` generates hide a directive from earlier releases.
func IsMasked(name string) bool { return maskable.MatchString(name + " = ") }

// masked returns the text to write to a file.
func masked(text string) string {
	if !strings.HasPrefix(text, generatedHeader) {
		return text
	}
	return maskable.ReplaceAllString(text, maskPrefix+"$0")
}

// unmasked returns the text to parse or edit.
func unmasked(text string) string { return strings.ReplaceAll(text, "\n"+maskPrefix, "\n") }

package conf

import (
	"regexp"
	"strings"
)

// Releases without backups refuse a file that has one of its directives. The operator removes them from the files
// that they wrote before going back, but those that `holdfast serve` generates stay as they are. There the
// directives are therefore masked as comments, which only this and later releases read.
const (
	generatedHeader = "# holdfast serve and the component update this file."
	maskPrefix      = "# holdfast, for releases with backups: "
)

var maskable = regexp.MustCompile(`(?m)^backup-[a-z-]+ = `)

// masked returns the text to write to a file.
func masked(text string) string {
	if !strings.HasPrefix(text, generatedHeader) {
		return text
	}
	return maskable.ReplaceAllString(text, maskPrefix+"$0")
}

// unmasked returns the text to parse or edit.
func unmasked(text string) string { return strings.ReplaceAll(text, "\n"+maskPrefix, "\n") }

package conf

import (
	"slices"
	"strings"
)

// A proxy of 0.5.0 may read the file of `holdfast serve` or the Helm chart at any time: during an upgrade, after a
// downgrade, or as the new process of a reload. Its default consistency is "session". These lines are therefore part
// of the file format:
//
//  1. freshDefault makes "fresh" the default of 0.5.0. The chart repeats it.
//  2. 0.5.0 writes masterFallback, for still earlier releases. It does not count if the consistency is "fresh". With
//     another value, or without its comment, the line is the user's own.
const (
	freshDefault    = `# holdfast: consistency defaults to "fresh"`
	fallbackComment = ` # holdfast: only for releases without "fresh"`
	masterFallback  = `read-policy = "master"` + fallbackComment
)

// markFallback marks the setting of rule 2 in a proxy's TOML file that has just been read.
func (r *reader) markFallback(name, data string) {
	isFallback := func(line string) bool { return strings.TrimSpace(line) == masterFallback }
	at := Place{name, 1 + slices.IndexFunc(strings.Split(data, "\n"), isFallback)}
	for i, s := range r.settings {
		if at.Line > 0 && s.at == at {
			r.settings[i].fallback = true
		}
	}
}

// withoutFallback applies rule 2 to the settings of all sources. It may modify settings.
func withoutFallback(settings []setting) []setting {
	d := Lookup(Proxy, "consistency")
	consistency := d.Default
	for _, s := range settings {
		if strings.EqualFold(s.key, d.Name) {
			consistency, _ = s.text(d) // allSources.take reports an invalid value
		}
	}
	return slices.DeleteFunc(settings, func(s setting) bool { return s.fallback && strings.EqualFold(consistency, "fresh") })
}

// RewriteWithFreshDefault is Rewrite for a proxy's generated file, which it creates if it is missing. The result ends
// with freshDefault, and has no masterFallback.
func RewriteWithFreshDefault(file string, changes ...Change) error {
	return updateText(file, readOrEmpty, func(original string) (string, error) {
		text, err := edit(file, withoutFreshDefault(original), Proxy, changes)
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		return text + freshDefault + "\n", err
	})
}

// withoutFreshDefault removes the lines of both rules. It keeps a policy that the user has changed.
func withoutFreshDefault(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if trimmed := strings.TrimSpace(line); trimmed != freshDefault && trimmed != masterFallback {
			kept.WriteString(strings.Replace(line, fallbackComment, "", 1))
		}
	}
	return kept.String()
}

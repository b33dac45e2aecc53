package conf

import (
	"slices"
	"strings"
)

// `holdfast serve`, `holdfast up` and the Helm chart run several proxies, so they make "fresh" the default
// consistency. Earlier releases refuse that value, and may read the same file at any time: after a downgrade,
// or as the new process of a reload. The default is therefore written as a comment, which they ignore, next to
// a read-policy that keeps their reads correct.
//
//  1. freshDefault sets the consistency, unless any file or flag sets it.
//  2. masterFallback does not count if the consistency is "fresh". With another value, or without its comment,
//     the line is the user's own.
//
// Both lines are part of the file format, and the chart repeats them.
const (
	freshDefault    = `# holdfast: consistency defaults to "fresh"`
	fallbackComment = ` # holdfast: only for releases without "fresh"`
	masterFallback  = `read-policy = "master"` + fallbackComment
)

// freshDefault applies rule 1 to a proxy's TOML file that has just been read, and marks the setting of rule 2.
func (r *reader) freshDefault(name, data string) {
	lines := strings.Split(data, "\n")
	placeOf := func(line string) Place {
		return Place{name, 1 + slices.IndexFunc(lines, func(l string) bool { return strings.TrimSpace(l) == line })}
	}
	at, fallback := placeOf(freshDefault), placeOf(masterFallback)
	if at.Line == 0 {
		return
	}
	for i, s := range r.settings {
		if s.at == fallback && s.key == "read-policy" {
			r.settings[i].fallback = true
		}
	}
	r.settings = slices.Insert(r.settings, 0, setting{at: at, key: "consistency", value: "fresh"})
}

// withoutFallback applies rule 2 to the settings of all sources. It may modify settings.
func withoutFallback(settings []setting) []setting {
	consistency := ""
	for _, s := range settings {
		if strings.EqualFold(s.key, "consistency") {
			consistency, _ = s.text(Lookup(Proxy, "consistency")) // allSources.take reports an invalid value
		}
	}
	return slices.DeleteFunc(settings, func(s setting) bool { return s.fallback && strings.EqualFold(consistency, "fresh") })
}

// RewriteWithFreshDefault is Rewrite for a proxy's TOML file, which it creates if it is missing. Unless the result
// sets consistency, it makes "fresh" the default, in a form that earlier releases can load. Their reads then go to
// the master, unless the result sets read-policy.
func RewriteWithFreshDefault(file string, changes ...Change) error {
	return updateText(file, readOrEmpty, func(original string) (string, error) {
		text, err := edit(file, withoutFreshDefault(original), Proxy, changes)
		return withFreshDefault(file, text), err
	})
}

// withoutFreshDefault removes the lines that withFreshDefault has added. It keeps a policy that the user has changed.
func withoutFreshDefault(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if trimmed := strings.TrimSpace(line); trimmed != freshDefault && trimmed != masterFallback {
			kept.WriteString(strings.Replace(line, fallbackComment, "", 1))
		}
	}
	return kept.String()
}

func withFreshDefault(file, text string) string {
	r := reader{part: Proxy}
	r.toml(file, text)
	sets := func(key string) bool {
		return slices.ContainsFunc(r.settings, func(s setting) bool { return strings.EqualFold(s.key, key) })
	}
	if sets("consistency") {
		return text
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	text += freshDefault + "\n"
	if !sets("read-policy") {
		text += masterFallback + "\n"
	}
	return text
}

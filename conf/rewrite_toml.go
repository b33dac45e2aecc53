package conf

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/BurntSushi/toml"

	"holdfast/conf/internal/tomlspan"
)

// editTOML makes one change to a document.
func editTOML(text string, d *Directive, c Change) string {
	table := tableOf(d)
	text = expandInlineTable(text, table)
	o := tomlspan.Scan(text)
	if c.Monitor != "" {
		table = monitorTable(o, text, c.Monitor)
		if c.Remove && d.Name == "monitor.name" {
			return removeTable(o, text, table)
		}
		if table == "" {
			if c.Remove {
				return text
			}
			text = strings.TrimRight(text, "\n") + "\n\n[[monitor]]\nname = " + strconv.Quote(c.Monitor) + "\n"
			o = tomlspan.Scan(text)
			table = monitorTable(o, text, c.Monitor)
		}
		if d.Name == "monitor.name" {
			return text // the group already exists
		}
	}
	key := d.Name[strings.LastIndexByte(d.Name, '.')+1:]
	for _, s := range o.Keys {
		if path := strings.ToLower(s.Path); path != tomlspan.Join(table, key) && (c.Monitor != "" || !d.hasName(path)) {
			continue
		}
		if c.Remove {
			return text[:s.Start] + text[min(s.End+1, len(text)):]
		}
		return text[:s.Value] + tomlValue(d, c.Text) + text[s.ValueEnd:]
	}
	if c.Remove {
		return text
	}
	return insertKey(o, text, table, key, tomlValue(d, c.Text))
}

// expandInlineTable turns `table = { a = 1, b = 2 }` into dotted keys, one on each line, which can be edited.
func expandInlineTable(text, table string) string {
	for _, s := range tomlspan.Scan(text).Keys {
		var doc map[string]map[string]any
		if s.Path != table || toml.Unmarshal([]byte(text[s.Start:s.ValueEnd]), &doc) != nil {
			continue
		}
		keys, _ := toml.Marshal(doc[table]) // cannot fail for values that were just decoded
		var dotted strings.Builder
		for line := range strings.Lines(string(keys)) {
			dotted.WriteString(table + "." + line)
		}
		return text[:s.Start] + strings.TrimSuffix(dotted.String(), "\n") + text[s.ValueEnd:]
	}
	return text
}

// tableOf returns the TOML table that a directive belongs to: "raft" for "raft.id", "" for most.
func tableOf(d *Directive) string { return tomlspan.Parent(d.Name) }

// monitorTable returns the path of the [[monitor]] table with that name, or "" if there is none.
func monitorTable(o tomlspan.Outline, text, name string) string {
	for _, s := range o.Keys {
		if !strings.HasPrefix(s.Path, "monitor[") || !strings.HasSuffix(s.Path, "].name") {
			continue
		}
		value := text[s.Value:s.ValueEnd]
		if unquoted, err := strconv.Unquote(value); err == nil && unquoted == name || strings.Trim(value, "'") == name {
			return tomlspan.Parent(s.Path)
		}
	}
	return ""
}

// removeTable removes a TOML table from its header through its last key. Comments after that key stay,
// because they describe what follows.
func removeTable(o tomlspan.Outline, text, table string) string {
	i := slices.IndexFunc(o.Tables, func(s tomlspan.Span) bool { return s.Path == table })
	if table == "" || i < 0 {
		return text
	}
	return text[:o.Tables[i].Start] + text[min(o.TableEnd(i)+1, len(text)):]
}

// insertKey adds "key = value" to a TOML table. The line goes below a commented-out line for the same
// key, which the sample files have, or else after the table's last key. If the document has no header
// for the table, the key is added at the top level as "table.key".
func insertKey(o tomlspan.Outline, text, table, key, value string) string {
	i := slices.IndexFunc(o.Tables, func(s tomlspan.Span) bool { return s.Path == table })
	if i < 0 {
		return insertKey(o, text, "", tomlspan.Join(table, key), value)
	}
	line := fmt.Sprintf("%s = %s\n", key, value)
	from, to := o.Tables[i].End, o.NextTable(i, len(text))
	at := to
	if sample := sampleEnd(o, text[:to], from, key); sample > 0 {
		at = sample + 1
	} else if last := o.TableEnd(i); last > 0 {
		at = last + 1
	}
	if at > len(text) || at == len(text) && text != "" && !strings.HasSuffix(text, "\n") {
		at, line = len(text), "\n"+line
	}
	return text[:at] + line + text[at:]
}

// sampleEnd returns the end offset of the first commented-out `key = value` line at or after from, or 0 if
// there is none. It ignores matches inside multi-line values.
func sampleEnd(o tomlspan.Outline, text string, from int, key string) int {
	sample := regexp.MustCompile(`(?m)^# ?` + regexp.QuoteMeta(key) + `[ \t]*=.*$`)
	for _, where := range sample.FindAllStringIndex(text, -1) {
		inside := func(s tomlspan.Span) bool { return s.Start < where[0] && where[0] < s.End }
		if where[0] >= from && !slices.ContainsFunc(o.Keys, inside) {
			return where[1]
		}
	}
	return 0
}

// tomlValue writes a value as TOML: booleans and numbers as such, lists as arrays, all else as strings.
func tomlValue(d *Directive, text string) string {
	switch d.Type {
	case Bool:
		return strconv.FormatBool(text == "yes")
	case Lines:
		lines, _ := parseLines(d, text, nil)
		return tomlStrings(lines.([]string))
	case List, Words, Addrs, Members:
		if words := splitOrNil(text); utf8.ValidString(strings.Join(words, " ")) {
			return tomlStrings(words)
		}
	case String:
		if !utf8.ValidString(text) { // a TOML string must be UTF-8, so write an array of bytes; see tomlBytes
			return strings.ReplaceAll(fmt.Sprint([]byte(text)), " ", ", ")
		}
	case Renames:
		var pairs []string
		for pair := range slices.Chunk(splitOrNil(text), 2) {
			pairs = append(pairs, JoinArgs(pair))
		}
		return tomlStrings(pairs)
	case Octal, Duration:
		return strconv.Quote(text)
	}
	if d.Type < String {
		if _, err := strconv.ParseInt(text, 10, 64); err == nil {
			return text
		}
	}
	return tomlString(text)
}

func splitOrNil(text string) []string {
	words, _ := SplitArgs(text)
	return words
}

func tomlStrings(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = tomlString(word)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// tomlString quotes text as a TOML basic string. strconv.Quote would produce escapes that TOML does
// not have.
func tomlString(text string) string {
	var out strings.Builder
	out.WriteByte('"')
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			out.WriteByte('\\')
			out.WriteRune(r)
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
	}
	out.WriteByte('"')
	return out.String()
}

package conf

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// setting is one directive and its raw value as read from a file or a flag, before the name and the
// value are validated.
type setting struct {
	at      Place
	syntax  syntax
	key     string   // the directive's name as written, or as derived from a "sentinel" line
	monitor string   // for a directive that applies to one monitored group ("monitor." prefix), the group's name
	words   []string // the value, split into words, if it came from a configuration line or a command-line flag
	value   any      // the value in TOML

	fallback bool // the line is masterFallback
}

// syntax is the kind of source that a setting was read from. It matters for directives that may be
// repeated: a flag adds to the values from a redis.conf, but replaces the values from a TOML file.
type syntax uint8

const (
	inTOML syntax = iota
	inLines
	onCommandLine
)

// name returns the label for the setting in an error message. That is the directive's name and, for a
// command-line flag, also its values, which show the user how the arguments were split into flags.
// Secret values are omitted.
func (s *setting) name(d *Directive) string {
	if s.syntax != onCommandLine {
		return withoutSecret(s.key)
	}
	var b strings.Builder
	b.WriteString("'" + withoutSecret(s.key))
	secret := d == nil && namesSecret(s.key) || d != nil && d.Has(Secret)
	for _, word := range s.words {
		if secret {
			break
		}
		b.WriteString(" " + doubleQuoted(withoutSecret(word)))
		secret = namesSecret(word) // hide the word after a name such as --requirepass; that name is parsed as a value if the flag before it had no value
	}
	return b.String() + "'"
}

// text returns the setting's value in the text form that Directive.Parse accepts.
func (s *setting) text(d *Directive) (string, error) {
	text, err := s.original(d)
	if err == nil && d.Type.takesWords() && d.Type != Lines {
		if words, ok := SplitArgs(text); ok {
			text = JoinArgs(words) // normalize to single spaces between the words
		}
	}
	return text, err
}

// original returns the setting's value as one string, before the text method normalizes its spacing.
func (s *setting) original(d *Directive) (string, error) {
	if s.syntax == inTOML {
		return tomlText(d, s.value)
	}
	switch {
	case len(s.words) == 1:
		return s.words[0], nil
	case len(s.words) == 0 && d.Type == Save:
		return "", nil
	case len(s.words) == 0 && d.Type == Words:
		_, err := d.choose("")
		return "", err
	case len(s.words) == 0 || !d.Type.takesWords():
		return "", errArgs
	}
	return JoinArgs(s.words), nil
}

var errTOMLKind = errors.New("the value has the wrong type")

// tomlText turns a TOML value into text. Numbers and booleans are not accepted for strings: a
// password 0123 would lose its zero.
func tomlText(d *Directive, value any) (string, error) {
	switch v := value.(type) {
	case string:
		return v, nil
	case bool:
		if d.Type == Bool || slices.Contains(d.Enum, "yes") && slices.Contains(d.Enum, "no") {
			return formatBool(v), nil
		}
	case int64:
		switch {
		case d.Type == Octal:
			return strconv.FormatInt(v, 8), nil
		case d.Type < String || d.Type == Percentiles:
			return strconv.FormatInt(v, 10), nil
		}
	case float64:
		if d.Type == Percentiles {
			return strconv.FormatFloat(v, 'f', -1, 64), nil
		}
	case []any:
		if d.Type.takesWords() {
			return tomlArray(d, v)
		}
		if text, ok := tomlBytes(v); ok && d.Type == String {
			return text, nil
		}
	}
	return "", fmt.Errorf("%w: it takes %s", errTOMLKind, tomlTakes(d))
}

// tomlBytes converts a TOML array of byte values to a string. Values that are not valid UTF-8 are
// stored this way, because a TOML string cannot hold them. For any other array, ok is false.
func tomlBytes(array []any) (text string, ok bool) {
	b := make([]byte, len(array))
	for i, element := range array {
		n, ok := element.(int64)
		if !ok || n < 0 || n > 0xff {
			return "", false
		}
		b[i] = byte(n)
	}
	return string(b), !utf8.Valid(b)
}

// tomlArray converts a TOML array to the text of directive d. For structured types, such as save
// points, each element stands for one line of redis.conf. For the other types, each element is one
// word.
func tomlArray(d *Directive, array []any) (string, error) {
	words := make([]string, len(array))
	for i, element := range array {
		switch v := element.(type) {
		case string:
			words[i] = v
		case int64, float64:
			words[i] = fmt.Sprint(v)
		default:
			return "", fmt.Errorf("%w: it takes %s", errTOMLKind, tomlTakes(d))
		}
	}
	switch d.Type {
	case Save, Limits, Renames, HostPort, Lines:
		return combine(d, words), nil
	}
	return JoinArgs(words), nil
}

func tomlTakes(d *Directive) string {
	switch {
	case d.Type == Bool:
		return "true or false"
	case d.Type == Duration:
		return `a duration such as "15s", or an integer of milliseconds`
	case d.Type == Size || d.Type == PercentSize:
		return `a size such as "64mb", or an integer of bytes`
	case d.Type < String:
		return "an integer"
	case d.Type.takesWords():
		return "an array, or a string"
	}
	return "a string"
}

// combine joins the values of a directive that appears on several lines. An empty value discards the save
// points or addresses of the earlier lines.
func combine(d *Directive, texts []string) string {
	if d.Type == Lines {
		return strings.Join(texts, "\n")
	}
	if empty := lastIndex(texts, ""); (d.Type == Save || d.Type.ListsAddresses()) && empty >= 0 {
		texts = texts[empty+1:]
	}
	if d.Type.ListsAddresses() && len(texts) > 1 {
		return JoinArgs(SplitAddresses(splitOrNil(strings.Join(texts, " "))...))
	}
	return strings.Join(texts, " ")
}

func lastIndex(texts []string, text string) int {
	for i := len(texts) - 1; i >= 0; i-- {
		if texts[i] == text {
			return i
		}
	}
	return -1
}

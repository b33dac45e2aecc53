package conf

import (
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file holds the Directive.Check functions: the validation and normalization that Redis applies to
// individual directives beyond their type. The error texts match Redis.

const (
	errSaveAndNot = redisText("shutdown options SAVE and NOSAVE can't be used simultaneously")
	errManyBinds  = redisText("Too many bind addresses specified.")
	errTitle      = redisText("template format is invalid or contains unknown variables")
	errLocale     = redisText("Invalid locale name")
	errHostChars  = redisText("Hostnames may only contain alphanumeric characters, hyphens or dots")
	errHostLength = redisText("Hostnames must be less than 256 characters")
	errNodeName   = redisText("Announced human node name contained invalid character")
)

// baseName returns a check that accepts a plain file name and rejects a path. The what argument is the
// noun that Redis uses in the error message, such as "filename".
func baseName(directive, what string, mayBeEmpty bool) func(any) (any, error) {
	return func(v any) (any, error) {
		switch name := v.(string); {
		case name == "" && !mayBeEmpty:
			return nil, redisText(directive + " can't be empty")
		case strings.ContainsAny(name, `/\`):
			return nil, redisText(directive + " can't be a path, just a " + what)
		}
		return v, nil
	}
}

// clampHz limits the value of the hz directive to the range 1 to 500.
func clampHz(v any) (any, error) { return min(max(v.(int), 1), 500), nil }

// leastBacklog raises the size of the replication backlog to its minimum of 16 KiB.
func leastBacklog(v any) (any, error) { return max(v.(int64), 16<<10), nil }

func saveOrNot(v any) (any, error) {
	words := v.([]string)
	if slices.Contains(words, "save") && slices.Contains(words, "nosave") {
		return nil, errSaveAndNot
	}
	return v, nil
}

func fewBinds(v any) (any, error) {
	if len(v.([]string)) > 16 {
		return nil, errManyBinds
	}
	return v, nil
}

// plainLocale accepts the locales that exist on every system.
func plainLocale(v any) (any, error) {
	if !slices.Contains([]string{"", "C", "POSIX"}, v.(string)) {
		return nil, errLocale
	}
	return v, nil
}

var titleVariables = []string{"title", "listen-addr", "server-mode", "port", "tls-port", "unixsocket", "config-file"}

// mayBeEmpty lists the variables of proc-title-template that can expand to an empty string.
var mayBeEmpty = []string{"title", "server-mode", "unixsocket"}

// titleTemplate validates proc-title-template: text with known {variables}, in which {{ is a literal
// brace. It rejects a template that could expand to nothing but spaces.
func titleTemplate(v any) (any, error) {
	var fixed strings.Builder
	for rest := v.(string); ; {
		text, behind, found := strings.Cut(rest, "{")
		fixed.WriteString(text)
		if !found {
			break
		}
		if strings.HasPrefix(behind, "{") {
			fixed.WriteByte('{')
			rest = behind[1:]
			continue
		}
		name, after, closed := strings.Cut(behind, "}")
		if !closed || !slices.Contains(titleVariables, name) {
			return nil, errTitle
		}
		if !slices.Contains(mayBeEmpty, name) {
			fixed.WriteByte('x')
		}
		rest = after
	}
	if strings.Trim(fixed.String(), " ") == "" {
		return nil, errTitle
	}
	return v, nil
}

func isAlphanumeric(c rune) bool {
	return c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
}

func hostName(v any) (any, error) {
	name := v.(string)
	if len(name) >= 256 {
		return nil, errHostLength
	}
	if strings.ContainsFunc(name, func(c rune) bool { return !isAlphanumeric(c) && c != '-' && c != '.' }) {
		return nil, errHostChars
	}
	return v, nil
}

// zoneName refuses what would break the lines of INFO. It also refuses invalid UTF-8, which the sentinels' log would
// alter, so that their leader would record the zone again and again.
func zoneName(v any) (any, error) {
	name := strings.TrimSpace(v.(string))
	if len(name) > 128 || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return nil, errors.New("a zone's name, such as eu-1a, must be UTF-8 of at most 128 bytes, without control characters")
	}
	return name, nil
}

func nodeName(v any) (any, error) {
	if strings.ContainsAny(v.(string), "!#$%&()*+:;<>?@[]^{|}~") {
		return nil, errNodeName
	}
	return v, nil
}

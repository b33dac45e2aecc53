package cli

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"holdfast/backend/resp"
)

// asCSV writes a reply as redis-cli --csv does: everything in one line.
func asCSV(v resp.Value) string {
	switch {
	case v.Null:
		return "NULL"
	case v.Err() != nil:
		return "ERROR," + quote(v.Text)
	case isAggregate(v.Kind):
		all := make([]string, len(v.Elems))
		for i, e := range v.Elems {
			all[i] = asCSV(e)
		}
		return strings.Join(all, ",")
	case v.Kind == '#':
		return strconv.FormatBool(v.Int == 1)
	case v.Kind == ':':
		return strconv.FormatInt(v.Int, 10)
	case v.Kind == ',' || v.Kind == '(':
		return v.Text
	}
	return quote(v.Text)
}

// asJSON formats a reply as one line of JSON. If quoted is true, every unprintable byte in a string is
// escaped; otherwise only the characters that JSON requires are.
func asJSON(v resp.Value, quoted bool) string {
	switch {
	case v.Null:
		return "null"
	case v.Err() != nil:
		return "error:" + jsonString(v.Text, quoted)
	case v.Kind == '%':
		return "{" + jsonPairs(v, quoted) + "}"
	case isAggregate(v.Kind):
		all := make([]string, len(v.Elems))
		for i, e := range v.Elems {
			all[i] = asJSON(e, quoted)
		}
		return "[" + strings.Join(all, ",") + "]"
	case v.Kind == '#':
		return strconv.FormatBool(v.Int == 1)
	case v.Kind == ':':
		return strconv.FormatInt(v.Int, 10)
	case v.Kind == ',' || v.Kind == '(':
		return v.Text
	}
	return jsonString(v.Text, quoted)
}

// jsonPairs formats the entries of a RESP3 map as comma-separated JSON object members. A key that is
// not a string is encoded as JSON and then quoted, because JSON keys must be strings.
func jsonPairs(v resp.Value, quoted bool) string {
	var all []string
	for i := 0; i+1 < len(v.Elems); i += 2 {
		name := asJSON(v.Elems[i], quoted)
		if !strings.HasPrefix(name, `"`) {
			name = jsonString(name, quoted)
		}
		all = append(all, name+":"+asJSON(v.Elems[i+1], quoted))
	}
	return strings.Join(all, ",")
}

func jsonString(s string, quoted bool) string {
	if quoted { // escape s as redis-cli does for a terminal, then double the backslashes for JSON
		inner := quote(s)
		inner = strings.ReplaceAll(inner[1:len(inner)-1], `\`, `\\`)
		return `"` + strings.ReplaceAll(inner, `\\"`, `\"`) + `"`
	}
	var b strings.Builder
	b.WriteByte('"')
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\b':
			b.WriteString(`\b`)
		case r == '\f':
			b.WriteString(`\f`)
		case r < ' ':
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(s[i : i+size])
		}
		i += size
	}
	return b.String() + `"`
}

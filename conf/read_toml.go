package conf

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"holdfast/conf/internal/tomlspan"
)

var (
	errTable      = errors.New("there is no such table")
	errMonitors   = errors.New("groups are written as tables [[monitor]]")
	errNoName     = errors.New("every [[monitor]] needs a name")
	errNameString = errors.New("the name must be a string")
)

// decodeTOML returns the values of a document. For a syntax error it records a problem and returns nil.
func (r *reader) decodeTOML(name, data string) map[string]any {
	doc := map[string]any{}
	if _, err := toml.Decode(data, &doc); err != nil {
		var parse toml.ParseError
		if errors.As(err, &parse) {
			r.problems.add(Place{name, parse.Position.Line}, parse.LastKey, errors.New(syntaxMessage(parse.Message, parse.LastKey, data, parse.Position.Line)))
		} else {
			r.problems.add(Place{name, 0}, "", err)
		}
		return nil
	}
	return doc
}

// toml reads a TOML document. The library decodes the values, and package tomlspan locates them.
func (r *reader) toml(name, data string) {
	data = unmasked(data)
	doc := r.decodeTOML(name, data)
	if doc == nil {
		return
	}
	t := tomlReader{reader: r, name: name, source: data, outline: tomlspan.Scan(data)}
	first := len(r.settings)
	for key, value := range doc {
		if key == "monitor" {
			t.monitors(value)
		} else {
			t.value(key, key, "", value)
		}
	}
	// The decoded document is a map. Sort by line, so that results and messages are deterministic.
	slices.SortStableFunc(r.settings[first:], func(a, b setting) int {
		return cmp.Or(cmp.Compare(a.at.Line, b.at.Line), cmp.Compare(a.key, b.key))
	})
	r.generated = r.generated || strings.HasPrefix(data, generatedHeader)
	if r.part == Proxy {
		r.markFallback(name, data)
	}
}

type tomlReader struct {
	*reader
	name    string
	source  string
	outline tomlspan.Outline
}

// value records one TOML value as a setting, or recurses into a table. The path argument locates the
// value in the document ("monitor[0].quorum"), and the key argument is its directive's name
// ("monitor.quorum").
func (t *tomlReader) value(path, key, monitor string, value any) {
	at := Place{t.name, t.outline.Line(path)}
	switch v := value.(type) {
	case map[string]any:
		if len(v) == 0 && t.part != All && !hasTable(t.part, key) {
			t.problems.add(at, key, errTable)
		}
		for sub, value := range v {
			t.value(path+"."+sub, key+"."+sub, monitor, value)
		}
	case []map[string]any:
		t.problems.add(at, key, errTable)
	default:
		if n, ok := value.(int64); ok && t.isDecimalMode(path, key) {
			value = t.decimalMode(at, key, n)
		}
		t.settings = append(t.settings, setting{at: at, key: key, monitor: monitor, value: value})
	}
}

// isDecimalMode reports whether a key has file permissions as its value, written as an integer without the prefix 0o.
func (t *tomlReader) isDecimalMode(path, key string) bool {
	d := Lookup(t.part, key)
	if t.part == All { // in a file for all components, the table names the component
		d = Lookup(Node, key[strings.IndexByte(key, '.')+1:])
	}
	return d != nil && d.Type == Octal &&
		slices.ContainsFunc(t.outline.Keys, func(s tomlspan.Span) bool { return s.Path == path && t.source[s.Value] != '0' })
}

// decimalMode interprets file permissions that were written as a decimal TOML integer. A number such
// as 770 is too large for a mode, so its digits are read as octal. A number such as 440 is ambiguous:
// it stays decimal, as TOML defines, and causes a warning.
func (t *tomlReader) decimalMode(at Place, key string, n int64) any {
	if n > 0o777 {
		return strconv.FormatInt(n, 10)
	}
	why := fmt.Sprintf(`%s = %d is a decimal number and sets the permissions %o; if it is meant as octal, write "%[2]d"`, key, n, n)
	t.ignored = append(t.ignored, Warning{Place: at, Why: why})
	return n
}

// monitors reads the [[monitor]] tables, each of which configures one monitored group.
func (t *tomlReader) monitors(value any) {
	groups, ok := value.([]map[string]any)
	if !ok {
		t.problems.add(Place{t.name, t.outline.Line("monitor")}, "monitor", errMonitors)
		return
	}
	for i, group := range groups {
		path := fmt.Sprintf("monitor[%d]", i)
		at := Place{t.name, t.outline.Line(path)}
		name, isString := group["name"].(string)
		switch {
		case group["name"] == nil:
			t.problems.add(at, "monitor", errNoName)
			continue
		case !isString:
			t.problems.add(at, "monitor.name", errNameString)
			continue
		}
		for key, value := range group {
			t.value(path+"."+key, monitorPrefix+key, name, value)
		}
	}
}

// plainLine matches a key and a value without quotes, also as in redis.conf or YAML.
var plainLine = regexp.MustCompile(`^\s*([\w.-]+)(?:\s*=\s*|:?\s+)([^"'#=\s][^"'#]*?)\s*(?:#.*)?$`)

// mayShowValue reports whether key is known, and takes no secret that namesSecret misses. Any other line may have been
// pasted from a file of credentials.
func mayShowValue(key string) bool {
	name := key[strings.LastIndexByte(key, '.')+1:]
	known := cmp.Or(Lookup(Node, name), Lookup(Proxy, name), Lookup(Sentinel, name), Lookup(Sentinel, monitorPrefix+name))
	return name == "peers" || name == "address" || known != nil && known.Type != Renames && known.Name != "backup-credentials"
}

// syntaxAdvice says how to write a line that is invalid for lack of quotes or of an equals sign. It returns "" for others.
func syntaxAdvice(line string) string {
	m := plainLine.FindStringSubmatch(line)
	if _, err := toml.Decode(line, new(any)); m == nil || err == nil || m[2] == "[" {
		return ""
	}
	value := strings.NewReplacer("“", "", "”", "").Replace(withoutSecret(m[2]))
	if lower := strings.ToLower(value); lower == "true" || lower == "false" {
		return fmt.Sprintf("write %s = %s", m[1], lower)
	}
	if !mayShowValue(m[1]) {
		value = "…"
	}
	if strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
		value = regexp.MustCompile(`[^][,\s][^][,]*`).ReplaceAllString(value, `"$0"`)
	} else {
		value = strconv.Quote(value)
	}
	return fmt.Sprintf("in TOML, text needs quotes, and follows an equals sign: write %s = %s", m[1], value)
}

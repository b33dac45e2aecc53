package resp

import (
	"iter"
	"strconv"
	"strings"
)

// Info holds the fields of an INFO reply by name.
type Info map[string]string

// ParseInfo parses the text of an INFO reply. If a field occurs twice, the last value wins.
func ParseInfo(text string) Info {
	info := Info{}
	for line := range strings.Lines(text) {
		if name, value, ok := CutInfoLine(line); ok {
			info[name] = value
		}
	}
	return info
}

// CutInfoLine splits one line of an INFO reply, with or without its line ending, into the field's name and value.
// It returns "", "", false for a line without a field, such as a section heading.
func CutInfoLine(line string) (name, value string, ok bool) {
	name, value, ok = strings.Cut(strings.TrimRight(line, "\r\n"), ":")
	if !ok || strings.HasPrefix(name, "#") {
		return "", "", false
	}
	return name, value, true
}

// InfoPairs yields the keys and values of a compound INFO value, such as "keys=3,expires=1", in order.
func InfoPairs(value string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for pair := range strings.SplitSeq(value, ",") {
			if k, v, ok := strings.Cut(pair, "="); ok && !yield(k, v) {
				return
			}
		}
	}
}

// Int returns the value of a field, or 0 if the field is missing or is not an integer.
func (info Info) Int(name string) int64 {
	n, _ := strconv.ParseInt(info[name], 10, 64)
	return n
}

// Sub returns the keys and values of a compound field, such as db0 or cmdstat_get.
func (info Info) Sub(name string) Info {
	sub := Info{}
	for key, value := range InfoPairs(info[name]) {
		sub[key] = value
	}
	return sub
}

// KeyCount returns the number of keys in all databases of the keyspace section.
func (info Info) KeyCount() (n int64) {
	for name := range info {
		if strings.HasPrefix(name, "db") {
			n += info.Sub(name).Int("keys")
		}
	}
	return n
}

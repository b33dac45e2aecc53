package conf

import (
	"fmt"
	"strings"
)

// Entry is a key and its value that have not been matched with a directive yet. `holdfast serve` reads
// its file as entries, because the file configures several components.
type Entry struct {
	Place
	Key   string // prefixed by its TOML table, as in "node.maxmemory"
	Value any    // a TOML value, or the string that follows a flag
}

// ReadEntries returns the keys of a TOML file in the order of their lines.
func ReadEntries(file string) (entries []Entry, _ error) {
	text, err := readRestored(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration: %w", err)
	}
	r := reader{part: All}
	r.toml(file, text)
	for _, s := range r.settings {
		entries = append(entries, Entry{s.at, strings.ToLower(s.key), s.value})
	}
	return entries, r.problems.err()
}

// Text checks that the value is valid for d, and returns it in the form of Change.Text.
func (e Entry) Text(d *Directive) (string, error) {
	text, err := (&setting{value: e.Value}).text(d)
	if err != nil {
		return "", err
	}
	value, err := d.Parse(text, nil)
	if err != nil {
		return "", withValue(d, err, text)
	}
	if on, ok := value.(bool); ok {
		return formatBool(on), nil
	}
	return text, nil
}

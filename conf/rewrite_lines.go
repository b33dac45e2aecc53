package conf

import (
	"net"
	"slices"
	"strings"
)

// editLines makes one change to a file in the syntax of redis.conf: the first line of the directive is
// replaced, its other lines are removed, and a directive that has no line yet is put at the end.
func editLines(text string, d *Directive, c Change) string {
	var out []string
	fresh := freshLines(d, c)
	written := false
	for _, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		words, _ := SplitArgs(line)
		switch {
		case strings.HasPrefix(strings.TrimLeft(line, blanks), "#") || !says(words, d, c):
			out = append(out, line)
		case onMonitorLine(d) && !c.Remove:
			out = append(out, monitorLine(words, d, c.Text))
			written = true
		case !written:
			out = append(out, fresh...)
			written = true
		}
	}
	if !written {
		out = append(out, fresh...)
	}
	return strings.TrimLeft(strings.Join(out, "\n")+"\n", "\n")
}

// onMonitorLine reports whether d is a group's name, master address or quorum. In sentinel.conf these
// three share one line: `sentinel monitor NAME HOST PORT QUORUM`.
func onMonitorLine(d *Directive) bool {
	return d.Name == "monitor.name" || d.Name == "monitor.master" || d.Name == "monitor.quorum"
}

// says reports whether a line, split into words, sets the directive.
func says(words []string, d *Directive, c Change) bool {
	if len(words) == 0 {
		return false
	}
	name := strings.ToLower(words[0])
	if name != "sentinel" {
		return c.Monitor == "" && d.hasName(name)
	}
	if len(words) < 3 {
		return false
	}
	option := strings.ToLower(words[1])
	if c.Monitor == "" {
		return d.hasName(option)
	}
	if words[2] != c.Monitor {
		return false
	}
	switch {
	case d.Name == "monitor.name" && c.Remove:
		return Lookup(Sentinel, monitorPrefix+option) != nil || option == "monitor" || strings.HasPrefix(option, "known-") ||
			option == "config-epoch" || option == "leader-epoch"
	case onMonitorLine(d):
		return option == "monitor" && len(words) == 6
	case d.Name == "monitor.replicas":
		return option == "replicas" || option == "known-replica" || option == "known-slave"
	}
	return d.hasName(monitorPrefix + option)
}

// monitorLine returns a `sentinel monitor` line with one argument changed.
func monitorLine(words []string, d *Directive, text string) string {
	switch d.Name {
	case "monitor.master":
		if host, port, err := net.SplitHostPort(text); err == nil {
			words[3], words[4] = host, port
		}
	case "monitor.quorum":
		words[5] = text
	}
	return JoinArgs(words)
}

// freshLines returns the lines that express the change, or none if it removes the directive.
func freshLines(d *Directive, c Change) []string {
	if c.Remove || d.Name == "monitor.name" || d.Name == "monitor.quorum" {
		return nil // a quorum cannot be written without a `sentinel monitor` line
	}
	if d.Name == "monitor.master" {
		quorum := Lookup(Sentinel, "monitor.quorum").Default
		return []string{monitorLine([]string{"sentinel", "monitor", c.Monitor, "", "", quorum}, d, c.Text)}
	}
	var lines []string
	for _, words := range values(d, c.Text) {
		lines = append(lines, JoinArgs(append(opening(d, c), words...)))
	}
	return lines
}

// opening returns the words that precede the value on the directive's line in redis.conf syntax, such
// as "sentinel auth-pass mymaster".
func opening(d *Directive, c Change) []string {
	switch {
	case d.Name == "monitor.replicas":
		return []string{"sentinel", "known-replica", c.Monitor}
	case c.Monitor != "":
		return []string{"sentinel", shortKey(d.Name), c.Monitor}
	case strings.HasPrefix(d.Name, "raft."):
		return []string{"sentinel", d.Alias}
	case slices.ContainsFunc(sentinelTable, func(row Directive) bool { return row.Name == d.Name }):
		return []string{"sentinel", d.Name}
	}
	return []string{d.Name}
}

// values splits text, the value of directive d, into lines of redis.conf, and returns the arguments of
// each line. Some values, such as a list of ACL users, need several lines.
func values(d *Directive, text string) [][]string {
	var lines [][]string
	switch {
	case d.Type == Lines:
		for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' }) {
			lines = append(lines, splitOrNil(line))
		}
	case d.Type == Renames:
		for pair := range slices.Chunk(splitOrNil(text), 2) {
			lines = append(lines, pair)
		}
	case d.Name == "monitor.replicas":
		for _, addr := range splitOrNil(text) {
			host, port, _ := net.SplitHostPort(addr)
			lines = append(lines, []string{host, port})
		}
	case d.Type == Save && strings.HasPrefix(text, resetSave):
		lines = append(lines, []string{""}, splitOrNil(text))
	case d.Type.takesWords() && len(splitOrNil(text)) > 1: // a lone word must keep its quotes (default case), because the parser unquotes a lone argument twice
		lines = append(lines, splitOrNil(text))
	default:
		lines = append(lines, []string{text})
	}
	return lines
}

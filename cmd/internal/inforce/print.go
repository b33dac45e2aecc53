package inforce

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Print writes a table for each kind of component, with one row for a setting in which all agree. The warnings and the
// components that did not answer follow.
func (r Report) Print(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	var notes []string
	for _, kind := range slices.Sorted(maps.Keys(parts)) {
		all := slices.DeleteFunc(slices.Clone(r.Components), func(c Component) bool { return c.Kind != kind })
		users := map[string]bool{}
		rank := map[string]int{} // the operator's settings come before those that only Holdfast has set
		for _, c := range all {
			for _, v := range c.Settings {
				if _, known := rank[v.Name]; isUser(v.Name) {
					users[v.Name] = true
				} else if v.Source != conf.FromServe && v.Source != conf.FromComponent {
					rank[v.Name] = 0
				} else if !known {
					rank[v.Name] = 1
				}
				if v.Warning != "" {
					notes = append(notes, fmt.Sprintf("%s %s: %s", kind, c.Addr, v.Warning))
				}
			}
		}
		if len(rank) > 0 {
			fmt.Fprintf(table, "%s SETTING\tAT\tFROM\tVALUE\n", strings.ToUpper(kind))
			for _, name := range slices.SortedFunc(maps.Keys(rank), func(a, b string) int { return cmp.Or(rank[a]-rank[b], cmp.Compare(a, b)) }) {
				printSetting(table, name, all)
			}
			fmt.Fprintln(table)
		}
		if len(users) > 0 {
			fmt.Fprintln(table, "USER\tAT\tFROM\tSTATE")
			for _, name := range slices.Sorted(maps.Keys(users)) {
				printSetting(table, name, all)
			}
			fmt.Fprintln(table)
		}
	}
	table.Flush()
	for _, note := range append(notes, r.Missing()...) {
		fmt.Fprintln(w, Printable(note))
	}
}

func printSetting(table io.Writer, name string, all []Component) {
	first := all[0].value(name)
	if !slices.ContainsFunc(all, func(c Component) bool { return c.Error != "" || c.value(name) != first }) && len(all) > 1 {
		all = []Component{{Addr: fmt.Sprint("all ", len(all)), Settings: all[0].Settings}}
	}
	for _, c := range all {
		if v := c.value(name); c.Error == "" {
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", Printable(strings.TrimPrefix(name, protocol.UserPrefix)), Printable(c.Addr), Printable(string(v.Source)), Printable(v.Value))
		}
	}
}

// Printable quotes a text that is empty, or that a terminal might take for a command.
func Printable(text string) string {
	if text == "" || strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

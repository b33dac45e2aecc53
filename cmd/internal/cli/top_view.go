package cli

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
)

// topScreen returns what replaces the terminal's contents. It does not use the alternate screen, so the last view stays
// there to be copied from, however the program ends.
func topScreen(t protocol.Top, err error, width, height int) string {
	const erase = "\x1b[H\x1b[J"
	if err != nil {
		return erase + "Trying again after " + quote(err.Error()) + "\n"
	}
	var lines []string
	for rows := 20; lines == nil || rows > 0 && len(lines) > height; rows-- {
		lines = strings.Split(topTables(t, rows, max(12, width/3-2)), "\n")
	}
	for i := range lines {
		lines[i] = clip(lines[i], max(4, width))
	}
	return erase + strings.Join(lines[:min(len(lines), height)], "\n")
}

// topTables formats the first rows of each list, in printable ASCII. No name is longer than width.
func topTables(t protocol.Top, rows, width int) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	seconds := cmp.Or(t.Seconds, 1)
	name := func(text protocol.TopText) string { return clip(word(text), width) }
	rates := func(r protocol.TopRow) string {
		return fmt.Sprintf("%.1f\t%s", float64(r.Requests)/seconds, view.Size(int64(float64(r.Bytes)/seconds)))
	}
	who := func(c *protocol.TopClient) string {
		c = cmp.Or(c, &protocol.TopClient{})
		return fmt.Sprintf("%d\t%s\t%s\t%s\t%s", c.ID, name(cmp.Or(c.Name, "-")), name(c.User), word(c.Addr), word(c.Proxy))
	}
	const whoHeading = "CLIENT ID\tNAME\tUSER\tADDR\tPROXY"
	fmt.Fprintf(w, "%.0f requests/s and %s/s over %.1f s; proxies: %d\n", float64(t.Requests)/seconds, view.Size(int64(float64(t.Bytes)/seconds)), t.Seconds, t.Proxies)
	for _, proxy := range t.Missing {
		fmt.Fprintf(w, "NOT COUNTED: %s\n", strings.Trim(quote(proxy), `"`))
	}
	fmt.Fprintln(w, "\nREQ/S\tBYTES/S\tUSER")
	for _, r := range t.Users[:min(rows, len(t.Users))] {
		fmt.Fprintf(w, "%s\t%s\n", rates(r), name(r.Name))
	}
	fmt.Fprintln(w, "\nREQ/S\tBYTES/S\t"+whoHeading)
	for _, r := range t.Clients[:min(rows, len(t.Clients))] {
		fmt.Fprintf(w, "%s\t%s\n", rates(r), who(r.Client))
	}
	fmt.Fprintln(w, "\nREQ/S\tBYTES/S\tKEY\tDB\tSHARE\t"+whoHeading)
	for _, r := range t.Keys[:min(rows, len(t.Keys))] {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d%%\t%s\n", rates(r), name(r.Name), r.DB, 100*r.ClientRequests/max(1, r.Requests), who(r.Client))
	}
	fmt.Fprintln(w, "\nREPLY\tCOMMAND\t"+whoHeading)
	for _, r := range t.Replies[:min(rows, len(t.Replies))] {
		var words []string
		for _, arg := range r.Command {
			words = append(words, word(arg))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", view.Size(r.Bytes), clip(strings.Join(words, " "), width), who(r.Client))
	}
	w.Flush()
	return b.String()
}

// word returns text as one would type it at the prompt: quoted, unless it is a plain word.
func word[T ~string](text T) string {
	if quoted := quote(string(text)); text == "" || strings.ContainsAny(quoted, ` \'`) {
		return quoted
	}
	return string(text)
}

func clip(ascii string, width int) string {
	if len(ascii) > width {
		return ascii[:width-3] + "..."
	}
	return ascii
}

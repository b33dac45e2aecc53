package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"holdfast/cmd/internal/view"
	"holdfast/election/verdict"
)

func table(w io.Writer, head string) *tabwriter.Writer {
	fmt.Fprintln(w)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, head)
	return t
}

// zoneColumn holds the zones of a table's rows, by address. A table without zones has no such column.
type zoneColumn map[string]string

func (z zoneColumn) note(addr, zone string) {
	if zone != "" {
		z[addr] = zone
	}
}

func (z zoneColumn) head() string { return strings.Repeat("\tZONE", min(1, len(z))) }

func (z zoneColumn) cell(addr string) string {
	return strings.Repeat("\t"+cmp.Or(z[addr], "–"), min(1, len(z)))
}

func printNodes(w io.Writer, nodes []nodeRow) {
	zones := zoneColumn{}
	for _, n := range nodes {
		zones.note(n.Addr, n.Zone)
	}
	t := table(w, "NODE\tPID\tROLE\tLINK\tEPOCH\tOFFSET\tBEHIND\tMEMORY\tKEYS"+zones.head()+"\tVERSION")
	for _, n := range nodes {
		if n.State != stateUp {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t–\t–\t–\t–\t–%s\t–\n", n.Addr, n.pid(), n.State, n.Error, zones.cell(n.Addr))
			continue
		}
		role, behind := n.Role, "–"
		if n.Disputed {
			role += " (the group disagrees)"
		}
		if n.BehindBytes != nil {
			behind = count(*n.BehindBytes, "byte")
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%d\t%s\t%s\t%d%s\t%s\n", n.Addr, n.pid(), role, link(n),
			n.Epoch, n.Offset, behind, memory(n), n.Keys, zones.cell(n.Addr), n.Version)
	}
	t.Flush()
}

// memory returns the memory in use, and after a slash its limit.
func memory(n nodeRow) string {
	if n.MaxMemoryBytes == 0 {
		return view.Size(n.MemoryBytes)
	}
	return view.Size(n.MemoryBytes) + "/" + view.Size(n.MaxMemoryBytes)
}

func link(n nodeRow) string {
	switch {
	case n.Role == "master":
		return count(int64(n.Replicas), "replica")
	case n.Follows == "":
		return "–"
	case n.LinkUp:
		return "up to " + n.Follows
	}
	return "down to " + n.Follows
}

// count formats n with the singular or plural of noun.
func count(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

func printSentinels(w io.Writer, sentinels []sentinelRow) {
	zones := zoneColumn{}
	for _, s := range sentinels {
		zones.note(s.Addr, s.Zone)
	}
	t := table(w, "SENTINEL\tPID\tID\tLEADER\tTERM"+zones.head()+"\tVERSION")
	for _, s := range sentinels {
		if s.State != stateUp {
			fmt.Fprintf(t, "%s\t%s\t–\t%s\t–%s\t–\n", s.Addr, s.pid(), s.State+": "+s.Error, zones.cell(s.Addr))
			continue
		}
		leader := s.Leader
		switch leader {
		case "":
			leader = "none known"
		case s.ID:
			leader = "itself"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d%s\t%s\n", s.Addr, s.pid(), s.ID, leader, s.Term, zones.cell(s.Addr), s.Version)
	}
	t.Flush()
}

func printProxies(w io.Writer, proxies []proxyRow) {
	t := table(w, "PROXY\tPID\tANSWERS\tVERSION")
	for _, p := range proxies {
		answers := fmt.Sprintf("in %.1f ms", p.AnswersMS)
		if p.State != stateUp {
			answers = p.State + ": " + p.Error
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", p.Addr, p.pid(), answers, cmp.Or(p.Version, "–"))
	}
	t.Flush()
}

// printListedProxies prints the proxies that are connected to the sentinels. Those of other machines appear nowhere else.
func printListedProxies(w io.Writer, listed []verdict.Proxies) {
	if len(listed) > 0 {
		fmt.Fprintln(w)
	}
	for _, p := range listed {
		fmt.Fprintf(w, "the sentinels see proxies of %s: %s\n", p.Version, p.Names())
	}
}

func (c component) pid() string {
	if c.PID == 0 {
		return "–"
	}
	return fmt.Sprint(c.PID)
}

func isRefused(err error) bool {
	_, refused := errors.AsType[*view.Refused](err)
	return refused
}

// short returns the innermost error, because the table already shows the address.
func short(err error) string {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return "no answer within " + view.Patience.String()
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return strings.TrimSpace(err.Error())
}

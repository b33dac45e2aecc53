package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"text/tabwriter"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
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

func printNodes(w io.Writer, components []up.Process, p *groupStatus) {
	nodes := p.Nodes
	var head int64 // the master's offset, from which the lag of the replicas is computed
	for _, n := range nodes {
		if n.Role == "master" {
			head = max(head, n.Offset)
		}
	}
	zones := zoneColumn{}
	for _, s := range p.Sentinels { // they also know the zones of nodes that are down
		maps.Copy(zones, s.NodeZones(p.Name))
	}
	for _, n := range nodes {
		zones.note(n.Addr, n.Zone)
	}
	t := table(w, "NODE\tPID\tROLE\tLINK\tEPOCH\tOFFSET\tBEHIND\tKEYS"+zones.head()+"\tVERSION")
	for _, n := range nodes {
		if n.Err != nil {
			state, why, _ := strings.Cut(describeFailure(n.Err), ": ")
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t–\t–\t–\t–%s\t–\n", n.Addr, pid(components, n.Addr), state, why, zones.cell(n.Addr))
			continue
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%d\t%s\t%d%s\t%s\n", n.Addr, pid(components, n.Addr), role(n, p.Topology), link(n),
			n.Epoch, n.Offset, behind(n, head), n.Keys, zones.cell(n.Addr), n.Software())
	}
	t.Flush()
	printWaits(w, nodes)
}

// role returns the role that a node reports, with a remark if the topology disagrees.
func role(n view.Node, topo *topology.Topology) string {
	name := map[string]string{"master": "master", "slave": "replica"}[n.Role]
	if name == "replica" && n.Master == "" {
		name = "none yet"
	}
	if topo != nil && topo.Phase == topology.Stable && (n.Role == "master") != (topo.Master.Addr == n.Addr) {
		name += " (the group disagrees)"
	}
	return name
}

func link(n view.Node) string {
	switch {
	case n.Role == "master":
		return count(int64(n.Replicas), "replica")
	case n.Master == "":
		return "–"
	case n.LinkUp:
		return "up to " + n.Master
	}
	return "down to " + n.Master
}

func behind(n view.Node, head int64) string {
	if n.Role == "master" || head == 0 {
		return "–"
	}
	return count(max(head-n.Offset, 0), "byte")
}

// count formats n with the singular or plural of noun.
func count(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

func printSentinels(w io.Writer, components []up.Process, sentinels []view.Sentinel) {
	printRefusedNodes(w, sentinels)
	printSilentSentinels(w, sentinels)
	zones := zoneColumn{}
	for _, s := range sentinels {
		zones.note(s.Addr, s.Zone)
	}
	t := table(w, "SENTINEL\tPID\tID\tLEADER\tTERM"+zones.head()+"\tVERSION")
	for _, s := range sentinels {
		if s.Err != nil {
			fmt.Fprintf(t, "%s\t%s\t–\t%s\t–%s\t–\n", s.Addr, pid(components, s.Addr), describeFailure(s.Err), zones.cell(s.Addr))
			continue
		}
		leader := s.Leader
		switch leader {
		case "":
			leader = "none known"
		case s.ID:
			leader = "itself"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d%s\t%s\n", s.Addr, pid(components, s.Addr), s.ID, leader, s.Term, zones.cell(s.Addr), s.Software())
	}
	t.Flush()
}

func printProxies(w io.Writer, components []up.Process, proxies []view.Proxy) {
	t := table(w, "PROXY\tPID\tANSWERS\tVERSION")
	for _, p := range proxies {
		answers := fmt.Sprintf("in %.1f ms", float64(p.Took.Microseconds())/1000)
		if p.Err != nil {
			answers = describeFailure(p.Err)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", p.Addr, pid(components, p.Addr), answers, cmp.Or(p.Version, "–"))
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

// pid returns the process ID of the component at addr, which only `holdfast up` records.
func pid(components []up.Process, addr string) string {
	for _, p := range components {
		if p.Addr == addr && p.PID != 0 {
			return fmt.Sprint(p.PID)
		}
	}
	return "–"
}

// describeFailure explains a failed query: the component is down, or it rejected the login.
func describeFailure(err error) string {
	if isRefused(err) {
		return "refused: " + short(err)
	}
	return "down: " + short(err)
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

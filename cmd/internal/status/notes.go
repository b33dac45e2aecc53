package status

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/view"
)

// printWaits prints what the nodes are waiting for, grouped by reason.
func printWaits(w io.Writer, nodes []view.Node) {
	who := map[string][]string{}
	var all []string
	for _, n := range nodes {
		if n.WaitsFor == "" || strings.Contains(n.WaitsFor, "holdfast status") { // printGroup has already printed the group's reason
			continue
		}
		if who[n.WaitsFor] == nil {
			all = append(all, n.WaitsFor)
		}
		who[n.WaitsFor] = append(who[n.WaitsFor], n.Addr)
	}
	for _, what := range all {
		fmt.Fprintf(w, "%s waits: %s\n", strings.Join(who[what], ", "), what)
	}
}

// printRefusals lists the components that rejected the login, with advice. It omits the sentinels if
// printGroup has already listed them. The references are those of type paragraphs.
func printRefusals(w io.Writer, p *view.Group, references ...string) {
	var all []error
	for _, n := range p.Nodes {
		all = append(all, n.Err)
	}
	for _, x := range p.Proxies {
		all = append(all, x.Err)
	}
	for _, s := range p.Sentinels {
		if p.Err == nil {
			all = append(all, s.Err)
		}
	}
	for _, text := range view.Summarize(slices.DeleteFunc(all, func(err error) bool { return !isRefused(err) })) {
		fmt.Fprintln(w, strings.NewReplacer(references...).Replace(text))
	}
}

// printRefusedNodes prints the nodes that asked to join and were refused.
func printRefusedNodes(w io.Writer, sentinels []view.Sentinel) {
	var printed []string
	for _, s := range sentinels {
		for _, line := range s.Outside {
			if !slices.Contains(printed, line) {
				printed = append(printed, line)
				fmt.Fprintln(w, line)
			}
		}
	}
}

// printSilentSentinels lists the raft members that are joining or unreachable. It uses the leader's view or,
// without a leader, that of any responding sentinel.
func printSilentSentinels(w io.Writer, sentinels []view.Sentinel) {
	var members []view.Member
	for _, s := range sentinels {
		if len(members) == 0 || s.ID == s.Leader && len(s.Members) > 0 {
			members = s.Members
		}
	}
	var silent []string
	voters := 0
	for _, m := range members {
		if m.Role == "joining" {
			fmt.Fprintf(w, "sentinel %s (%s) is joining, and has no vote yet\n", m.ID, m.Addr)
			continue
		}
		if voters++; !m.Heard {
			silent = append(silent, fmt.Sprintf("%s (%s)", m.ID, m.Addr))
		}
	}
	if len(silent) > 0 {
		fmt.Fprintf(w, "raft hears %d of %d sentinels: start or replace %s\n", voters-len(silent), voters, strings.Join(silent, ", "))
	}
}

// printLastFailover prints the most recent failover and its cause.
func printLastFailover(w io.Writer, p *groupStatus, now time.Time) {
	f := p.lastFailover
	if f == nil {
		return
	}
	fmt.Fprintf(w, "  last failover: %s ago (%s), from %s to %s, %.1f s without a master: %s\n",
		now.Sub(f.Ended).Round(time.Second), f.Ended.Local().Format(time.DateTime), f.From, f.To, f.Ended.Sub(f.Began).Seconds(), f.Reason)
	if f.Loss != "" {
		fmt.Fprintf(w, "    acknowledged writes may be lost: %s\n", f.Loss)
	}
}

// printVersions lists the components by version, if their versions differ.
func printVersions(w io.Writer, p *groupStatus) {
	who := map[string][]string{}
	for _, n := range p.Nodes {
		if n.Version != "" {
			who[n.Version] = append(who[n.Version], n.Addr)
		}
	}
	for _, s := range p.Sentinels {
		if s.Version != "" {
			who[s.Version] = append(who[s.Version], s.Addr)
		}
	}
	if len(who) < 2 {
		return
	}
	for _, version := range slices.Sorted(maps.Keys(who)) {
		fmt.Fprintf(w, "version %s: %s\n", version, strings.Join(who[version], " "))
	}
}

// printDisks prints which nodes cannot write to their disks.
func printDisks(w io.Writer, p *groupStatus) {
	for _, n := range p.Nodes {
		if n.DiskTrouble != "" {
			fmt.Fprintf(w, "%s cannot store its data: %s; see its log\n", n.Addr, n.DiskTrouble)
		}
	}
}

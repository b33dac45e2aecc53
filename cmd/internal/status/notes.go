package status

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
)

// note is a remark that is neither a problem nor a notice.
type note struct {
	Topic string `json:"topic"`
	Text  string `json:"text"`
}

type notes []note

func (all *notes) addf(topic, format string, args ...any) {
	*all = append(*all, note{topic, fmt.Sprintf(format, args...)})
}

// lines returns the notes on the given topics, one in each line.
func (all notes) lines(topics ...string) (text string) {
	for _, n := range all {
		if slices.Contains(topics, n.Topic) {
			text += n.Text + "\n"
		}
	}
	return text
}

// addWaits notes what the nodes are waiting for, grouped by reason.
func (all *notes) addWaits(nodes []view.Node) {
	who := map[string][]string{}
	var reasons []string
	for _, n := range nodes {
		if n.WaitsFor == "" || strings.Contains(n.WaitsFor, protocol.PhraseSeeStatus) { // printGroup has already printed the group's reason
			continue
		}
		if who[n.WaitsFor] == nil {
			reasons = append(reasons, n.WaitsFor)
		}
		who[n.WaitsFor] = append(who[n.WaitsFor], n.Addr)
	}
	for _, what := range reasons {
		all.addf("waits", "%s waits: %s", strings.Join(who[what], ", "), what)
	}
}

// addRefusals lists the components that rejected the login, with advice. It omits the sentinels if
// the group's error has already listed them.
func (all *notes) addRefusals(p *view.Group) {
	var errs []error
	for _, n := range p.Nodes {
		errs = append(errs, n.Err)
	}
	for _, x := range p.Proxies {
		errs = append(errs, x.Err)
	}
	for _, s := range p.Sentinels {
		if p.Err == nil {
			errs = append(errs, s.Err)
		}
	}
	for _, text := range view.Summarize(slices.DeleteFunc(errs, func(err error) bool { return !isRefused(err) })) {
		all.addf("login", "%s", text)
	}
}

// addRefusedNodes lists the nodes that asked to join and were refused.
func (all *notes) addRefusedNodes(sentinels []view.Sentinel) {
	for _, s := range sentinels {
		for _, line := range s.Outside {
			if n := (note{"members", line}); !slices.Contains(*all, n) {
				*all = append(*all, n)
			}
		}
	}
}

// addSilentSentinels lists the raft members that are joining or unreachable. It uses the leader's view or,
// without a leader, that of any responding sentinel.
func (all *notes) addSilentSentinels(sentinels []view.Sentinel) {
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
			all.addf("members", "sentinel %s (%s) is joining, and has no vote yet", m.ID, m.Addr)
			continue
		}
		if voters++; !m.Heard {
			silent = append(silent, fmt.Sprintf("%s (%s)", m.ID, m.Addr))
		}
	}
	if len(silent) > 0 {
		all.addf("members", "raft hears %d of %d sentinels: start or replace %s", voters-len(silent), voters, strings.Join(silent, ", "))
	}
}

// printLastFailover prints the most recent failover and its cause.
func printLastFailover(w io.Writer, f *view.Failover, now time.Time) {
	if f == nil {
		return
	}
	fmt.Fprintf(w, "  last failover: %s ago (%s), from %s to %s, %.1f s without a master: %s\n",
		now.Sub(f.Ended).Round(time.Second), f.Ended.Local().Format(time.DateTime), f.From, f.To, f.Ended.Sub(f.Began).Seconds(), f.Reason)
	if f.Loss != "" {
		fmt.Fprintf(w, "    acknowledged writes may be lost: %s\n", f.Loss)
	}
}

// addVersions lists the components by version, if their versions differ.
func (all *notes) addVersions(p *groupStatus) {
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
		all.addf("versions", "version %s: %s", version, strings.Join(who[version], " "))
	}
}

// addDisks notes which nodes cannot write to their disks.
func (all *notes) addDisks(p *groupStatus) {
	for _, n := range p.Nodes {
		if n.DiskTrouble != "" {
			all.addf("disks", "%s cannot store its data: %s; see its log", n.Addr, n.DiskTrouble)
		}
	}
}

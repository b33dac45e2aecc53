package roster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// maxNamed limits the addresses in a line of INFO. Every proxy may poll that line, so without a limit the traffic
// would grow with the square of their number.
const maxNamed = 16

// ByVersion returns the sorted addresses of the proxies that count for an upgrade to the version goal. One that is
// gone counts only if it would return with another version.
func (l List) ByVersion(goal string) map[string][]string {
	all := map[string][]string{}
	for _, p := range l {
		if !p.Gone() || mayServe(p) && p.Version != goal {
			all[p.Version] = append(all[p.Version], p.Addr)
		}
	}
	for version, addrs := range all {
		all[version] = slices.Compact(slices.Sorted(slices.Values(addrs)))
	}
	return all
}

// InfoLines returns a line of INFO for each entry of ByVersion.
func (l List) InfoLines(name, goal string) (lines []string) {
	all := l.ByVersion(goal)
	for _, version := range slices.Sorted(maps.Keys(all)) {
		addrs := all[version]
		lines = append(lines, fmt.Sprintf("name=%s,version=%s,count=%d,addrs=%s", name, version, len(addrs), strings.Join(addrs[:min(len(addrs), maxNamed)], " ")))
	}
	return lines
}

// ReportGone adds a condition that names the gone proxies of the named group. It is a problem if none is left,
// unless all were sidecars, which end with their applications.
func (l List) ReportGone(cs *protocol.Conditions, name string) {
	const remedy = "; start each, or forget those that will not return with SENTINEL RESET %s"
	gone := l.where(group.Proxy.Gone)
	switch {
	case len(gone) == 0:
		return
	case len(gone) == len(l) && slices.ContainsFunc(l, mayServe):
		cs.Problemf("no-proxy", "all proxies are gone: %s"+remedy, gone.names(), name)
	default:
		cs.Noticef("proxy-gone", "no sentinel hears %s"+remedy, gone.names(), name)
	}
	var addrs []string
	var latest int64
	for _, p := range gone {
		addrs, latest = append(addrs, p.Addr), max(latest, p.GoneAt)
	}
	cs.About(addrs[:min(len(addrs), maxNamed)]...).Began(time.Unix(latest, 0))
}

// ReportPlain adds a notice that names the proxies which the switch to TLS would cut off.
func (l List) ReportPlain(cs *protocol.Conditions) {
	if plain := l.where(isPlain); len(plain) > 0 {
		cs.Noticef(protocol.KindProxyPlain, "plain connections are still needed by %s; give each tls-group-ca, or stop it and run SENTINEL RESET", plain.names())
	}
}

func (l List) names() string {
	var names []string
	for _, p := range l[:min(len(l), maxNamed)] {
		name := fmt.Sprintf(protocol.PhraseProxy, p.Addr)
		if p.Zone != "" {
			name += fmt.Sprintf(protocol.PhraseInZone, p.Zone)
		}
		if p.Gone() {
			name += fmt.Sprintf(protocol.PhraseGoneSince, time.Unix(p.GoneAt, 0).UTC().Format(time.DateTime))
		}
		names = append(names, name)
	}
	if more := len(l) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

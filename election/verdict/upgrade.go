package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// Upgrade tells whether all components of a group run the same version of Holdfast. It is no verdict: a group
// works in any mix of versions. The rules:
//
//  1. The goal is the newest version that a component or the caller runs.
//  2. The upgrade is "incomplete" if a component is known to run another version, whoever else is silent.
//  3. Otherwise it is "unknown" if a node or a sentinel is silent, or if the list of proxies may be incomplete.
//  4. Otherwise it is "complete". Redis and Valkey servers are named, but there is nothing to upgrade in them.
//
// The sentinels list the proxies that are connected to them. Those of 0.1.0 do not, but then rule 2 applies.
type Upgrade struct {
	State   string    `json:"state"`
	Reason  string    `json:"reason"`
	Proxies []Proxies `json:"proxies,omitempty"` // as the sentinels list them, the oldest version first
}

// Proxies are the proxies of a group that run one version.
type Proxies struct {
	Version string   `json:"version"`
	Count   int      `json:"count"` // may exceed the number of Addrs
	Addrs   []string `json:"addrs"` // proxies of 0.1.0 are known only by their host, and count once for each host
}

// Names returns the addresses for a message.
func (p Proxies) Names() string {
	text := strings.Join(p.Addrs, " ")
	if _, _, err := net.SplitHostPort(strings.SplitN(text, " ", 2)[0]); err != nil {
		text = "on " + text
	}
	if more := p.Count - len(p.Addrs); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// VersionOf returns the version in the INFO of a node or a sentinel: "0.2.0" for Holdfast, and "redis 7.0.15" or
// "valkey 8.1.0" for other servers. It returns "" if there is none.
func VersionOf(info resp.Info) string {
	if v := info["holdfast_version"]; v != "" {
		return v
	}
	for _, product := range []string{"valkey", "redis"} { // Valkey also reports a redis_version
		if v := info[product+"_version"]; v != "" {
			return product + " " + v
		}
	}
	return ""
}

func isOtherProduct(version string) bool { return strings.Contains(version, " ") }

// compareVersions orders versions by their numbers, so that 0.10.0 follows 0.9.0. Other products come last.
func compareVersions(a, b string) int {
	numbers := func(version string) (all []int) {
		for part := range strings.SplitSeq(version, ".") {
			n, _ := strconv.Atoi(part)
			all = append(all, n)
		}
		return all
	}
	if isOtherProduct(a) || isOtherProduct(b) {
		return strings.Compare(a, b) // digits precede letters
	}
	return cmp.Or(slices.Compare(numbers(a), numbers(b)), strings.Compare(a, b))
}

// components names some components of a group.
type components struct {
	nodes, sentinels []string
	proxies          Proxies
}

func (c *components) count() int { return len(c.nodes) + len(c.sentinels) + c.proxies.Count }

func (c *components) addProxy(addr string) {
	if !slices.Contains(c.proxies.Addrs, addr) {
		c.proxies.Addrs = append(c.proxies.Addrs, addr)
		c.proxies.Count++
	}
}

func (c *components) String() string {
	var kinds []string
	add := func(n int, one, several, names string) {
		if n == 1 {
			kinds = append(kinds, one+" "+names)
		} else if n > 1 {
			kinds = append(kinds, several+" "+names)
		}
	}
	add(len(c.nodes), "node", "nodes", strings.Join(slices.Sorted(slices.Values(c.nodes)), " "))
	add(len(c.sentinels), "sentinel", "sentinels", strings.Join(slices.Sorted(slices.Values(c.sentinels)), " "))
	add(c.proxies.Count, "proxy", "proxies", c.proxies.Names())
	return strings.Join(kinds, ", ")
}

// census holds the components of a group by version. Those that have not told theirs are under "".
type census map[string]*components

func (c census) of(version string) *components {
	if c[version] == nil {
		c[version] = new(components)
	}
	return c[version]
}

// census takes the proxies from listed. It adds one that the caller has asked only if the sentinels list none of
// its version, because they may know it by another address.
func (g *group) census(listed []Proxies) census {
	c := census{}
	for _, n := range g.nodes() {
		if n.Addr != "" {
			same := c.of(VersionOf(n.Info))
			same.nodes = append(same.nodes, n.Addr)
		}
	}
	g.addSentinels(c)
	for _, p := range listed {
		c.of(p.Version).proxies = p
	}
	for _, p := range g.Proxies {
		isListed := slices.ContainsFunc(listed, func(l Proxies) bool { return l.Version == p.Version })
		if p.Addr != "" && (p.Err != nil || p.Version != "" && !isListed) {
			c.of(p.Version).addProxy(p.Addr)
		}
	}
	return c
}

// addSentinels adds each sentinel that has answered once, and then the silent members by their IDs. A silent address
// alone does not count: it may be that of a former member.
func (g *group) addSentinels(c census) {
	seen := map[string]bool{}
	add := func(id, name, version string) {
		if !seen[id] {
			seen[id] = true
			c.of(version).sentinels = append(c.of(version).sentinels, name)
		}
	}
	for _, s := range g.Sentinels {
		if s.Err == nil {
			add(cmp.Or(s.id(), s.Addr), s.Addr, VersionOf(s.Info))
		}
	}
	if best := bestInformed(g.Sentinels); best != nil {
		for _, member := range best.reply(membersReply).Elems { // unlike the voters, with those that are joining
			id := member.Pairs()["id"].Text
			add(id, id, "")
		}
	}
	for i, v := range g.voters {
		add(cmp.Or(v.id, strconv.Itoa(i)), cmp.Or(v.id, "of unknown id"), "")
	}
}

// listedProxies returns every version of a proxy that any sentinel lists. It takes the addresses from the sentinel
// that has the most, and does not merge them: a host may reach each sentinel from another of its addresses.
func (g *group) listedProxies() []Proxies {
	byVersion := map[string]Proxies{}
	for _, s := range g.Sentinels {
		for _, line := range numbered(s.Info, "holdfast_proxies") {
			p := Proxies{line["version"], int(line.Int("count")), strings.Fields(line["addrs"])}
			if line["name"] == g.Group && p.Count > byVersion[p.Version].Count {
				byVersion[p.Version] = p
			}
		}
	}
	return slices.SortedFunc(maps.Values(byVersion), func(a, b Proxies) int { return compareVersions(a.Version, b.Version) })
}

// whyProxiesMayHide returns why a running proxy may be missing from the sentinels' lists, or "". A proxy tries to
// connect to a sentinel four times a second.
func (g *group) whyProxiesMayHide() string {
	switch {
	case bestInformed(g.Sentinels) == nil:
		return "no sentinel answers"
	case !g.reported:
		return "no sentinel reports the group's topology"
	case !slices.ContainsFunc(g.Sentinels, func(s Sentinel) bool { return s.Info.Int("uptime_in_seconds") > 0 }):
		return "the sentinels have just started, and proxies may not have connected yet"
	}
	return ""
}

// upgrade applies the rules of Upgrade.
func (g *group) upgrade() Upgrade {
	proxies := g.listedProxies()
	c := g.census(proxies)
	var doubts []string
	if silent := c[""]; silent != nil {
		doubts = append(doubts, "no answer from "+silent.String())
	}
	if why := g.whyProxiesMayHide(); why != "" {
		doubts = append(doubts, why)
	}
	delete(c, "")
	versions := slices.SortedFunc(maps.Keys(c), compareVersions)
	own := slices.DeleteFunc(slices.Clone(versions), isOtherProduct)
	goal := slices.MaxFunc(append([]string{g.Version}, own...), compareVersions)
	var lists []string
	for _, v := range versions {
		lists = append(lists, v+": "+c[v].String())
	}
	result := func(state string, reasons ...[]string) Upgrade {
		return Upgrade{state, strings.Join(slices.Concat(reasons...), "; "), proxies}
	}
	switch {
	case len(own) > 0 && c[goal] == nil:
		return result("incomplete", []string{"no component is known to run " + goal}, lists, doubts)
	case len(own) > 1:
		return result("incomplete", lists, doubts)
	case len(doubts) > 0 || len(own) == 0:
		return result("unknown", doubts)
	case len(versions) > 1:
		return result("complete", []string{"all components of Holdfast run " + goal}, lists[1:])
	}
	return result("complete", []string{fmt.Sprintf("all %d components run %s", c[goal].count(), goal)})
}

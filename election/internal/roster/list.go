package roster

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"holdfast/election/internal/group"
)

// List is a list of proxies. It is never changed in place.
type List []group.Proxy

// Limits of a List. A proxy that is left out still serves.
const (
	maxListed  = 1024
	maxGone    = 128
	maxByToken = 256
)

// Bounded returns the proxies in order, each once, within the limits. Those of tokens come last, so that they
// displace no other.
func Bounded(all List) (kept List) {
	byToken, gone := map[string]int{}, 0
	for _, p := range slices.SortedFunc(maps.Values(all.byID()), func(a, b group.Proxy) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.GoneAt, a.GoneAt), cmp.Compare(a.Addr, b.Addr), cmp.Compare(a.ID, b.ID))
	}) {
		if byToken[p.Token]++; p.Gone() {
			gone++
		}
		if len(kept) < maxListed && (!p.Gone() || gone <= maxGone) && (p.Token == "" || byToken[p.Token] <= maxByToken) {
			kept = append(kept, p)
		}
	}
	return kept
}

// rank is higher for a proxy that is left out sooner.
func rank(p group.Proxy) (n int) {
	for _, is := range []bool{p.Token != "", p.Sidecar, p.Gone()} {
		if n *= 2; is {
			n++
		}
	}
	return n
}

// byID joins the descriptions of each proxy, with the same result in any order. A proxy may reach each sentinel from
// another address, and only some of them with TLS.
func (l List) byID() map[string]group.Proxy {
	all := make(map[string]group.Proxy, len(l))
	for _, p := range l {
		if q, known := all[p.ID]; known && p != q {
			plain := p.Plain && q.Plain
			if preference(q) < preference(p) {
				p = q
			}
			p.Plain = plain
		}
		all[p.ID] = p
	}
	return all
}

// preference sorts a loopback address last, because it does not say which machine is meant.
func preference(p group.Proxy) string {
	if addr, _ := netip.ParseAddrPort(p.Addr); addr.Addr().IsLoopback() {
		p.Addr = "~" + p.Addr
	}
	return p.Addr + " " + p.Version + " " + p.Zone
}

// merge joins the lists of several sentinels. Proxies without a lasting ID cannot be matched between them, so those
// come from the sentinel that has the most, and among equals the most with TLS.
func merge(heard []List) List {
	var most List
	for _, list := range heard {
		unnamed := list.where(func(p group.Proxy) bool { return p.Unnamed })
		if cmp.Or(len(unnamed)-len(most), len(most.where(isPlain))-len(unnamed.where(isPlain))) > 0 {
			most = unnamed
		}
	}
	return Bounded(append(most, most.lacks(slices.Concat(heard...))...))
}

// lacks returns the proxies with a lasting ID that are in other, but not in l.
func (l List) lacks(other List) List {
	has := l.byID()
	return other.where(func(p group.Proxy) bool { return !p.Unnamed && has[p.ID].ID == "" })
}

func (l List) where(is func(group.Proxy) bool) List {
	return slices.DeleteFunc(slices.Clone(l), func(p group.Proxy) bool { return !is(p) })
}

func isPlain(p group.Proxy) bool { return p.Plain && mayServe(p) }

// mayServe reports whether the proxy is live, or is expected back.
func mayServe(p group.Proxy) bool { return !p.Gone() || !p.Sidecar }

// Votes counts the proxies, and those of one token once.
func (l List) Votes() int {
	voters := map[string]bool{}
	for _, p := range l {
		voters[cmp.Or(p.Token, p.ID)] = true
	}
	return len(voters)
}

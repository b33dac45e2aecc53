package roster

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"holdfast/election/internal/group"
)

// List is a list of proxies in the order of Bounded. It is never changed in place.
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
// of each version come from the sentinel that has the most, and among equals the most with TLS.
func merge(heard []List) List {
	var all List
	most := map[string]List{}
	for _, list := range heard {
		unnamed := map[string]List{}
		for _, p := range list {
			if p.Unnamed {
				unnamed[p.Version] = append(unnamed[p.Version], p)
			} else {
				all = append(all, p)
			}
		}
		for version, same := range unnamed {
			if best := most[version]; cmp.Or(len(same)-len(best), len(best.where(isPlain))-len(same.where(isPlain))) > 0 {
				most[version] = same
			}
		}
	}
	for _, same := range most {
		all = append(all, same...)
	}
	return Bounded(all)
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

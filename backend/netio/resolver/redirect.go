package resolver

import (
	"net/netip"
	"slices"
	"time"
)

// redirectLife is how long a redirect applies. It outlasts DNS caches, and ends the effect of a redirect that
// nobody keeps up to date.
const redirectLife = 10 * time.Minute

// redirect says that a host has moved.
type redirect struct {
	to    string
	from  []string
	until time.Time
}

// Redirect records that host has moved to the IP address to. While DNS answers with one of the former
// addresses in from, or has never answered, Dial tries the new address first. Any other answer is left
// alone, because a name may lead to different addresses in different networks.
func (r *Resolver) Redirect(host, to string, from []string) {
	if _, err := netip.ParseAddr(to); err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	old, known := r.redirects[host]
	if old.to == to && slices.Equal(old.from, from) || !known && len(r.redirects) >= maxNames {
		return
	}
	r.redirects[host] = redirect{to, from, time.Now().Add(redirectLife)}
}

// redirected returns the addresses at which to dial host, given those from DNS.
func (r *Resolver) redirected(host string, ips []string) []string {
	r.mu.Lock()
	d := r.redirects[host]
	r.mu.Unlock()
	// A machine may know itself by a loopback address, which leads every other machine to the wrong place.
	isStale := func(ip string) bool { return slices.Contains(d.from, ip) && (isLoopback(ip) || !isLoopback(d.to)) }
	if time.Now().Before(d.until) && (slices.ContainsFunc(ips, isStale) || len(ips) == 0 && !isLoopback(d.to)) {
		return append([]string{d.to}, ips...)
	}
	return ips
}

func isLoopback(ip string) bool {
	addr, err := netip.ParseAddr(ip)
	return err == nil && addr.IsLoopback()
}

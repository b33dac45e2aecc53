package conf

import (
	"encoding/hex"
	"net"
	"os"
	"regexp"
	"slices"
)

// MachineAddrs is like net.InterfaceAddrs, but also works where netlink sockets are forbidden, as under Debian's units
// for Redis. It then reads the addresses from /proc, and gives each the mask of a single host.
func MachineAddrs() ([]net.Addr, error) {
	addrs, err := net.InterfaceAddrs()
	if err == nil {
		return addrs, nil
	}
	routes, _ := os.ReadFile("/proc/self/net/fib_trie")
	ipv6, _ := os.ReadFile("/proc/self/net/if_inet6") // missing if IPv6 is disabled
	if addrs = addrsInProc(string(routes), string(ipv6)); len(addrs) == 0 {
		return nil, err
	}
	return addrs, nil
}

// addrsInProc returns the addresses in the texts of fib_trie and if_inet6. In the first, each destination is followed by
// its routes, and may occur in several tables.
func addrsInProc(routes, ipv6 string) (addrs []net.Addr) {
	add := func(ip net.IP) {
		if !slices.ContainsFunc(addrs, func(a net.Addr) bool { return a.(*net.IPNet).IP.Equal(ip) }) {
			addrs = append(addrs, &net.IPNet{IP: ip, Mask: net.CIDRMask(8*len(ip), 8*len(ip))})
		}
	}
	for _, m := range regexp.MustCompile(`\|-- ([\d.]+)\n(?: +/.*\n)*? +/32 host LOCAL`).FindAllStringSubmatch(routes, -1) {
		add(net.ParseIP(m[1]).To4())
	}
	for _, digits := range regexp.MustCompile(`(?m)^[0-9a-f]{32}`).FindAllString(ipv6, -1) {
		ip, _ := hex.DecodeString(digits)
		add(ip)
	}
	return addrs
}

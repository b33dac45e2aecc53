package conf

import (
	"net/netip"
	"slices"
	"strings"
)

// floatingAddress validates floating-address, and gives it the one spelling by which the machines compare it.
func (v validator) floatingAddress(c *ProxyConfig) {
	const name = "floating-address"
	if c.FloatingAddress == "" {
		if c.FloatingAddressHook != "" {
			v.warnings = append(v.warnings, Warning{Place: v.at(name+"-hook", ""), Why: name + "-hook has no effect without " + name})
		}
		return
	}
	addr, fault := parseFloating(c.FloatingAddress)
	if fault != "" {
		v.fault(name, "%q %s", HideURLPasswords(c.FloatingAddress), fault)
		return
	}
	c.FloatingAddress = addr.String()
	if slices.ContainsFunc(c.BindAddrs(), func(b BindAddr) bool { bound, _ := parseFloating(b.Host); return bound == addr }) {
		v.fault(name, "%s is also in bind or address, which are for the machine's own addresses: remove it there, or choose an unused address", addr)
	}
}

// parseFloating returns the address in text, or what is wrong with it.
func parseFloating(text string) (_ netip.Addr, fault string) {
	const choose = ": choose an unused address in the subnet of the machines"
	parsed, err := netip.ParseAddr(text)
	_, noPrefix := netip.ParsePrefix(text)
	_, noPort := netip.ParseAddrPort(text)
	switch addr := parsed.Unmap(); {
	case noPrefix == nil:
		fault = "has a prefix length: write only the address"
	case noPort == nil:
		fault = "has a port: write only the address, at which the proxy has its usual ports"
	case strings.ContainsAny(text, ", "):
		fault = "must be one address, without commas or spaces"
	case err != nil:
		fault = "is not an IP address: write one such as 192.0.2.100 or 2001:db8::100, without a name or brackets"
	case addr.IsLoopback():
		fault = "is a loopback address" + choose
	case addr.IsMulticast():
		fault = "is a multicast address" + choose
	case addr.IsLinkLocalUnicast():
		fault = "is a link-local address" + choose
	case parsed.Zone() != "":
		fault = "names an interface: write only the address, whose subnet selects the interface"
	case !addr.IsGlobalUnicast():
		fault = "is not the address of one host" + choose
	default:
		return addr, ""
	}
	return netip.Addr{}, fault
}

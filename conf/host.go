package conf

import (
	"errors"
	"net/netip"
	"strings"
)

// IsHost reports whether text is an IP address or has the form of a host name. Commands check hosts with it, because a host
// ends up in configuration files, in INFO and in events, where spaces, brackets and line breaks are syntax.
func IsHost(text string) bool {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Zone() == "" || isName(ip.Zone())
	}
	return isName(text)
}

func isName(text string) bool {
	invalid := func(c rune) bool { return !isAlphanumeric(c) && !strings.ContainsRune(".-_", c) }
	return text != "" && len(text) < 256 && !strings.ContainsFunc(text, invalid)
}

var errHost = errors.New("argument must be an IP address or a host name, without brackets or port")

// isBadHost reports whether d is replica-announce-ip and value is not a valid host, which CONFIG SET
// must refuse. Configuration files are not checked, so that existing files still load.
func isBadHost(d *Directive, value string) bool {
	return d.Name == "replica-announce-ip" && value != "" && !IsHost(value)
}

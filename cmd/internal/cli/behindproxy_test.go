package cli

import (
	"crypto/tls"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestTransportToTheNodes(t *testing.T) {
	encrypted := &tls.Config{}
	for _, c := range []struct {
		addr, nodesUseTLS string
		given, want       *tls.Config
		says              string
	}{
		{"127.0.0.1:1", "no", encrypted, nil, "unencrypted"},
		{"127.0.0.1:1", "", encrypted, encrypted, ""},
		{"127.0.0.1:1", "yes", encrypted, encrypted, ""},
		{"127.0.0.1:1", "yes", nil, encrypted, "nodes use TLS"},
		{"127.0.0.1:1", "no", nil, nil, ""},
	} {
		client, out := with(t, Options{})
		node := Options{Addr: c.addr, TLS: c.given, NodeTLS: func(bool) (*tls.Config, error) { return encrypted, nil }}
		err := client.adaptTLS(t.Context(), &node, c.nodesUseTLS)
		if err != nil || node.TLS != c.want || !strings.Contains(out.String(), c.says) || (c.says == "") != (out.Len() == 0) {
			t.Errorf("%+v: %v, TLS %v, said %q", c, err, node.TLS != nil, out)
		}
	}
}

func TestNearbyAddresses(t *testing.T) {
	attached := []net.Addr{&net.IPNet{IP: net.IPv4(192, 0, 2, 7), Mask: net.CIDRMask(24, 32)}}
	for ip, want := range map[string]bool{
		"::1": true, "10.1.2.3": true, "fd00::1": true, "100.64.0.1": true, "192.0.2.9": true, "198.51.100.1": false, "2001:db8::1": false,
	} {
		if isNearby(netip.MustParseAddr(ip), attached) != want {
			t.Errorf("%s: want %v", ip, want)
		}
	}
}

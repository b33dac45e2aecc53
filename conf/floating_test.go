package conf

import (
	"strings"
	"testing"
)

func TestFloatingAddressValues(t *testing.T) {
	load := func(text string) (*Settings[ProxyConfig], error) {
		return Load[ProxyConfig](SplitFlags([]string{"--master", "127.0.0.1:1", "--bind", "192.0.2.1", "--floating-address", text}))
	}
	for text, want := range map[string]string{"": "", "192.0.2.100": "192.0.2.100", "::ffff:192.0.2.100": "192.0.2.100", "2001:DB8:0::1": "2001:db8::1"} {
		if s, err := load(text); err != nil || s.Config().FloatingAddress != want {
			t.Errorf("%q does not become %q: %v", text, want, err)
		}
	}
	for text, want := range map[string]string{
		"192.0.2.100/24": "prefix length", "192.0.2.100:6380": "has a port", "[2001:db8::1]:6380": "has a port",
		"192.0.2.100,192.0.2.101": "one address", "redis.example.com": "not an IP address", "[2001:db8::1]": "brackets",
		"127.0.0.2": "loopback", "::1": "loopback", "224.0.0.18": "multicast", "ff02::1": "multicast", "fe80::1%eth0": "link-local",
		"2001:db8::1%eth0": "names an interface", "0.0.0.0": "one host", "::": "one host", "255.255.255.255": "one host", "192.0.2.1": "also in bind",
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "floating-address") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

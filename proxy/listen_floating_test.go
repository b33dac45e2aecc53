package proxy

import (
	"testing"

	"holdfast/conf"
)

func TestFloatingAddressIsBoundOnce(t *testing.T) {
	for _, c := range []struct {
		bind, floating string
		listeners      int
	}{
		{"192.0.2.1", "", 1}, {"192.0.2.1", "192.0.2.100", 2}, {"0.0.0.0", "192.0.2.100", 1},
		{"::", "192.0.2.100", 2}, {"0.0.0.0", "2001:db8::100", 2}, {"::", "2001:db8::100", 1},
	} {
		if got := withFloating([]conf.BindAddr{{Host: c.bind}}, c.floating); len(got) != c.listeners {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

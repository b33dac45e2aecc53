package api

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
)

type connFrom struct {
	net.Conn
	ip string
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 40000} }

func TestProxiesAreListedByVersion(t *testing.T) {
	var w watchers
	watch := func(group, ip string, declares bool, args ...string) *conn {
		c := &conn{nc: connFrom{ip: ip}, knowsVersions: declares}
		w.add(group, c, c.watcher(args))
		return c
	}
	watch("g", "10.0.0.1", true, "0.2.0", "10.0.0.1:6380")
	watch("g", "10.0.0.1", true, "0.2.0", "10.0.0.1:6380") // under another name of the sentinel
	watch("g", "fd00::2", true, "0.2.0", "[fd00::2]:6380")
	watch("g", "10.0.0.3", false)                           // an old proxy
	watch("g", "10.0.0.4", true)                            // a tool
	watch("g", "10.0.0.5", true, "0.2.0", "a\r\nrun_id:no") // must not reach INFO
	w.remove("g", watch("g", "10.0.0.6", false))
	want := []string{"name=g,version=0.1.0,count=2,addrs=10.0.0.3 10.0.0.5", "name=g,version=0.2.0,count=2,addrs=10.0.0.1:6380 [fd00::2]:6380"}
	for i := range 100 {
		watch("many", fmt.Sprint("10.0.1.", i), false)
	}
	if got := w.describe("g"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := w.describe("many")[0]; !strings.Contains(got, "count=100,") || len(strings.Fields(got)) != maxNamedProxies {
		t.Errorf("100 proxies are listed as %q", got)
	}
}

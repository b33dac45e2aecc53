package resolver

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyStaleAnswersAreRedirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ name, to, from, dns, want string }{
			{"stale", "192.0.2.2", "192.0.2.1", "192.0.2.1", "192.0.2.2 192.0.2.1"},
			{"two moves behind", "192.0.2.3", "192.0.2.2 192.0.2.1", "192.0.2.1", "192.0.2.3 192.0.2.1"},
			{"no answer", "192.0.2.2", "192.0.2.1", "", "192.0.2.2"},
			{"fresh", "192.0.2.2", "192.0.2.1", "192.0.2.2", "192.0.2.2"},
			{"another network, or a later move", "192.0.2.2", "192.0.2.1", "192.0.2.9", "192.0.2.9"},
			{"another machine's loopback", "127.0.1.1", "192.0.2.1", "192.0.2.1", "192.0.2.1"},
			{"another machine's loopback, no answer", "127.0.1.1", "192.0.2.1", "", ""},
			{"not an address", "other.test", "192.0.2.1", "192.0.2.1", "192.0.2.1"},
		} {
			r := newResolver(nil)
			check := func(want string) {
				r.Redirect("node.test", c.to, strings.Fields(c.from))
				if got := strings.Join(r.redirected("node.test", strings.Fields(c.dns)), " "); got != want {
					t.Errorf("%s: got %q, want %q", c.name, got, want)
				}
			}
			check(c.want)
			time.Sleep(redirectLife)
			check(c.dns)
		}
	})
}

func TestDialFollowsARedirect(t *testing.T) {
	f := newFixture(t)
	f.lookupHost = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	f.Redirect("node.test", "127.0.0.2", []string{"127.0.0.1"})
	f.reaches(net.Dialer{}, "127.0.0.2")
	f.Redirect("node.test", "127.0.0.3", []string{"127.0.0.1"}) // nothing listens there
	f.reaches(net.Dialer{}, "127.0.0.1")
}

package engine

import (
	"fmt"
	"io"
	"strconv"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// subscribeMany has n clients of each proxy subscribe to the channel news, all at once.
func subscribeMany(t *testing.T, n int, proxies ...string) (all []*raw) {
	t.Helper()
	for _, addr := range proxies {
		all = append(all, connectMany(t, addr, n, "PING")...)
	}
	for _, s := range all {
		s.expect("+PONG|")
	}
	for _, s := range all {
		s.send("SUBSCRIBE news")
	}
	for _, s := range all {
		s.expect("*3|$9|subscribe|$4|news|:1|")
	}
	return all
}

// publishToAll checks that a message reaches each subscriber, and returns how many PUBLISH has counted.
func publishToAll(t *testing.T, addr string, subscribers []*raw) int {
	t.Helper()
	counted, _ := strconv.Atoi(connect(t, addr).do("PUBLISH", "news", "x"))
	for _, s := range subscribers {
		s.expect("*3|$7|message|$4|news|$1|x|")
	}
	return counted
}

func TestSubscribersShareOnlyWithoutRoom(t *testing.T) {
	t.Parallel()
	const each = 150 // subscribers of each of two proxies
	for name, c := range map[string]struct {
		cluster       bool
		server, proxy []string
		least, most   int // connections that PUBLISH counts
	}{
		"room":                    {least: 2 * each, most: 2 * each},
		"room in a cluster":       {cluster: true, least: 2 * each, most: 2 * each},
		"maxclients":              {server: []string{"--maxclients", "200"}, least: 80, most: 150},
		"maxclients in a cluster": {cluster: true, server: []string{"--maxclients", "200"}, least: 80, most: 150},
		"dedicated-max":           {proxy: []string{"--dedicated-max", "100"}, least: 2 * 51, most: 2 * 51},
		"INFO is denied":          {server: []string{"--user", "default", "on", "nopass", "~*", "&*", "+@all", "-info"}, least: 2 * each, most: 2 * each},
		"the proxy's login fails": {proxy: []string{"--auth-user", "nobody", "--auth-pass", "wrong"}, least: 2 * each, most: 2 * each},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flags := append(c.proxy, "--event-loops", "1", "--connect-timeout", "1m")
			if c.cluster {
				flags = append(flags, "--cluster", clustertest.Start(t, 2, 0, c.server...).Seeds())
			} else {
				flags = append(flags, "--master", redistest.Start(t, c.server...).Addr)
			}
			_, first := startProxy(t, flags...)
			_, second := startProxy(t, flags...)
			subscribers := subscribeMany(t, each, first, second)
			if got := publishToAll(t, first, subscribers); got < c.least || got > c.most {
				t.Errorf("PUBLISH counts %d subscribers, want %d to %d", got, c.least, c.most)
			}
			for _, watcher := range connectMany(t, second, 40, "WATCH news") {
				watcher.expect("+OK|")
			}
		})
	}
}

func TestSubscribersLeaveOpenFilesToOthers(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--event-loops", "1")
	p.links.dedicated.Add(p.settings.Current().DedicatedLimit - 10)
	if got := publishToAll(t, addr, subscribeMany(t, 20, addr)); got != 1 {
		t.Errorf("the subscribers have %d connections", got)
	}
	for _, watcher := range connectMany(t, addr, 10, "WATCH k") {
		watcher.expect("+OK|")
	}
}

func TestSubscribersMakeRoomAtASmallerMaster(t *testing.T) {
	t.Parallel()
	const n, maxClients = 190, 200
	large, small := redistest.Start(t), redistest.Start(t, "--maxclients", itoa(maxClients))
	flags := []string{"--subscriber-gaps", "allow", "--event-loops", "1", "--master"}
	p, addr := startProxy(t, append(flags, large.Addr)...)
	subscribers, direct := subscribeMany(t, n, addr), connect(t, small.Addr)
	replace(t, p, addr, append(flags, small.Addr)...)
	publisher := connect(t, addr)
	publisher.do("PUBLISH", "restored", "") // it waits for the subscribers
	testkit.Within(t, patience, "the master has room", func() error {
		if used := resp.ParseInfo(direct.do("INFO", "clients")).Int("connected_clients"); used > maxClients*3/4 {
			return fmt.Errorf("it has %d clients", used)
		}
		return nil
	})
	publisher.do("PUBLISH", "news", "x")
	kept := 0
	for _, s := range subscribers {
		if _, err := s.r.ReadByte(); err == nil {
			kept++
		} else if err != io.EOF {
			t.Fatal(err)
		}
	}
	if kept < maxClients/3 {
		t.Errorf("only %d subscribers have stayed", kept)
	}
	publishToAll(t, addr, subscribeMany(t, n-kept, addr))
}

func TestSubscriberWithoutAMasterIsAnsweredInTime(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1", "--hold-timeout", "1s")
	c := connect(t, addr)
	c.want("nil", "GET", "k")
	p.links.subscribers.Add(fewSubscribers)
	r.Kill()
	sendTagged(c, "", "SUBSCRIBE news")
	wantInOrder(c, "-UNAVAILABLE")
	r.Restart(t)
	c.want("[subscribe news 1]", "SUBSCRIBE", "news")
}

package floating

import (
	"net/netip"
	"testing"
	"time"

	"holdfast/election/topology"
)

func TestWakingEnds(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name             string
		clients, limit   int // limit: the resets in one round
		hook, away, ends time.Duration
		hidesClosed      bool
		reported         bool
		left, maxSent    int
	}{
		{name: "plain", clients: 100, limit: 100, ends: 2 * s, maxSent: 200},
		{name: "slow hook", clients: 1, limit: 1, hook: 300 * s, ends: 302 * s, maxSent: 2},
		{name: "limited answers", clients: 2000, limit: 10, ends: 202 * s, maxSent: 45_000},
		{name: "away", clients: 1000, limit: 1000, away: 30 * s, ends: 36 * s, reported: true, maxSent: 6000},
		{name: "gone", clients: 1000, away: time.Hour, ends: 123 * s, reported: true, left: 1000, maxSent: 10_000},
		{name: "hides closed ports", clients: 1, limit: 1, hidesClosed: true, ends: 123 * s, maxSent: 70},
	} {
		cs, waiting := NewClients(address), map[topology.FloatingClient]bool{}
		for port := range c.clients {
			client := topology.FloatingClient{From: netip.AddrPortFrom(address.Next(), uint16(port))}
			waiting[client] = true
			cs.inherit([]topology.FloatingClient{client})
		}
		sent, reported := 0, false
		for at := 0 * s; at < c.ends; at += s {
			now := time.Unix(0, 0).Add(at)
			round, _ := cs.nextRound(now)
			if at < c.hook {
				cs.repeatRound(round)
				continue
			}
			var gone, open []topology.FloatingClient
			for _, client := range round {
				switch sent++; {
				case at < c.away:
				case waiting[client] && len(open) < c.limit:
					open = append(open, client)
					delete(waiting, client)
				case !waiting[client] && !c.hidesClosed:
					gone = append(gone, client)
				}
			}
			cs.recordRound(round, gone, open, now)
			_, stalled, _ := cs.asleep(now)
			reported = reported || stalled > 0
		}
		if len(waiting) != c.left || cs.listed.Len() > 0 || reported != c.reported || sent > c.maxSent {
			t.Errorf("%+v: %d wait, %d are listed, %d were sent, reported: %v", c, len(waiting), cs.listed.Len(), sent, reported)
		}
	}
}

func TestReusedPortIsNotWoken(t *testing.T) {
	cs := NewClients(address)
	cs.inherit([]topology.FloatingClient{{From: netip.MustParseAddrPort("192.0.2.9:1"), Port: 6380}})
	cs.Add(connFrom(1))
	if round, _ := cs.nextRound(time.Now()); len(round) > 0 || cs.listed.Len() != 1 {
		t.Errorf("woke %v, and listed %v", round, cs.listed)
	}
}

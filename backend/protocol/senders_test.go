package protocol

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestSendersAreFoundWhicheverRequestsAreLookedUp(t *testing.T) {
	all := []Sender{{}, {ID: "1", Addr: "[::1]:5", Name: "100%"}, {ID: "2", Addr: "/a b", User: "x\n@=1 9", Login: "HELLO"}}
	var got Senders
	take := func(notice []byte) {
		if got.Take(notice[:len(notice)-1], nil) != 0 || got.Take(append(notice, "*1\r\n"...), nil) != len(notice) {
			t.Fatalf("wrong size for %q", notice)
		}
	}
	take(all[2].AppendIntroduction(nil, 2))
	take(all[1].AppendIntroduction(nil, 1))
	for range 1000 {
		list, want := []byte("@"), []int{}
		for range 1 + rand.N(5) {
			who, n := rand.N(6), 1+rand.N(uint64(12))
			list = AppendSenderRun(list, who%3, who > 2, n)
			for range n {
				want = append(want, who)
			}
		}
		take(append(list, '\n'))
		for i, who := range append(want, 0, 0) { // requests past the list have no sender
			got.Next()
			for range rand.N(3) {
				if s, internal := got.Current(); s != all[who%3] || internal != (who > 2) {
					t.Fatalf("request %d of %q: %+v, internal %v", i, list, s, internal)
				}
			}
		}
	}
}

func TestBadSenderNotices(t *testing.T) {
	for _, line := range []string{"", "@", "@=", "@=1", "@=x y", "@=32768 a", "@?", "PING", "@=1 " + strings.Repeat("a", 9000)} {
		if new(Senders).Take([]byte(line+"\n"), nil) != 0 {
			t.Errorf("%.20q is accepted", line)
		}
	}
	for _, line := range []string{"@ ", "@ x", "@ 99", "@ 1*", "@ --1", "@ 1*18446744073709551615"} {
		var s Senders
		s.Take([]byte(line+"\n"), nil)
		s.Next()
		if from, _ := s.Current(); from.ID != "" {
			t.Errorf("%q names %+v", line, from)
		}
	}
}

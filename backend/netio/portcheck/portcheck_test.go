package portcheck

import (
	"net"
	"reflect"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
)

// listen opens a port that ignores the given number of connections and answers on later ones.
func listen(t *testing.T, ignored int) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for ; ; ignored-- {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			if ignored <= 0 {
				conn.Write([]byte("-ERR Protocol error\r\n"))
			}
		}
	}()
	return ln
}

func TestCheck(t *testing.T) {
	testkit.Slow(t)
	good, mute := listen(t, 0).Addr().String(), listen(t, 1000).Addr().String()
	lossy, closed := listen(t, 1), freeport.Addr(t)
	for name, c := range map[string]struct {
		master string
		want   Result
	}{
		"answers":             {good, Result{Answers: true}},
		"one attempt is lost": {lossy.Addr().String(), Result{Answers: true}},
		"mute":                {mute, Result{Connects: true, Reached: []string{good}}},
		"closed":              {closed, Result{Reached: []string{good}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := Check(t.Context(), c.master, []string{mute, good}, nil); !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

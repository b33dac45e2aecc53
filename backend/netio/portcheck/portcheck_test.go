package portcheck

import (
	"bufio"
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

// listenNarrow opens a port behind a network that drops large packets on the way in, or else on the way out.
func listenNarrow(t *testing.T, inbound bool) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			in := bufio.NewReader(conn)
			blank, _ := in.ReadString('*')
			rest, _ := in.ReadString('\n')
			reply := "-ERR Protocol error" + Padding([]byte("*"+rest)) + "\r\n"
			if !inbound || len(blank) < 1400 {
				conn.Write([]byte(reply[:min(len(reply), 1400)]))
			}
		}
	}()
	return ln.Addr().String()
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
		"no large requests":   {listenNarrow(t, true), Result{Connects: true, DropsLarge: true, Reached: []string{good}}},
		"no large replies":    {listenNarrow(t, false), Result{Connects: true, DropsLarge: true, Reached: []string{good}}},
		"closed":              {closed, Result{Reached: []string{good}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := Check(t.Context(), c.master, []string{mute, good, listenNarrow(t, true)}, nil); !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

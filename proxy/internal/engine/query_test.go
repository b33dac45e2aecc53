package engine

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
)

// Many requests wait for a query to the master. If that gets no answer, the request must not repeat it
// forever: every request is answered, even by a proxy that has never reached a master.
func TestEveryRequestEndsWithoutAMaster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	requests := []string{"CLIENT TRACKING ON REDIRECT 1", "CLIENT NO-TOUCH OFF", "CLIENT KILL ID 0", "XREAD BLOCK 1 STREAMS s $", "UNHEARD-OF"}
	for _, parent := range command.All {
		for _, c := range append([]*command.Command{parent}, parent.Subs...) {
			words := strings.Split(c.Full, "|")
			requests = append(requests, strings.Join(words, " ")+strings.Repeat(" 1", max(c.Arity, -c.Arity)-len(words)))
		}
	}
	silent, err := net.Listen("tcp", freeport.Addr(t)) // the kernel accepts connections, and nobody reads them
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	conns := map[string]net.Conn{}
	for _, flags := range [][]string{
		{"--master", freeport.Addr(t)},
		{"--master", silent.Addr().String()},
		{"--sentinels", silent.Addr().String(), "--group", "g"},
		{"--cluster", silent.Addr().String()},
	} {
		_, addr := startProxy(t, append(flags, "--hold-timeout", "100ms")...)
		for _, request := range requests {
			c, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			fmt.Fprintf(c, "%s\r\nQUIT\r\n", request)
			conns[fmt.Sprint(flags, " ", request)] = c
		}
	}
	deadline := time.Now().Add(testkit.Timeout)
	for name, c := range conns {
		c.SetDeadline(deadline)
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("%s: no answer", name)
		}
	}
}

package manual

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/testonly/docpage"
)

var topFull = flag.Bool("top.full", false, "run holdfast top for its default time, and under full load")

// Among 200 clients at three machines, an operator finds three and ends their sessions.
func TestFindAndStopAClient(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		for _, number := range s.members {
			s.newMachine(number).write("password", "SECRET\n")
			s.machines[number].foreground(docpage.Section(t, "deploy.md", "Without systemd")[0])
		}
		m := s.machines[1]
		m.await("ls data/node", "appendonlydir")
		s.whole()
		m.expect("OK", "acl setuser app on '>APP' allkeys +@all -@admin")
		clients := make([]*client.Conn, 200)
		var dialing sync.WaitGroup
		errs := make([]error, len(clients))
		for i := range clients {
			dialing.Go(func() {
				clients[i], errs[i] = client.Dial(t.Context(), fmt.Sprintf("10.0.0.%d:6380", i%3+1), client.Options{User: "app", Password: "APP", Timeout: time.Minute})
			})
		}
		if dialing.Wait(); errors.Join(errs...) != nil {
			t.Fatal(errors.Join(errs...))
		}
		const slow, wrong, hot = 30, 61, 92
		steps, pause := docpage.Procedure(t, "operations.md", "Find and stop a client"), time.Duration(0)
		top := "holdfast top"
		if !*topFull {
			top, pause = "holdfast top -i 1s", 5*time.Millisecond
		}
		// On a loaded machine, any request may be slow.
		steps = steps.With("holdfast top", top, "slowlog get 5", "slowlog get -1")
		clients[wrong].Do(t.Context(), "AUTH", "app", "outdated")
		clients[slow].Do(t.Context(), "EVAL", "local from = os.clock() repeat until os.clock() > from + 0.05", "0")
		stop := readWithHotKey(t, clients, hot, pause)
		defer stop()

		// find repeats commands until they succeed and match, because on a loaded machine a proxy may answer too late.
		find := func(m *machine, commands, pattern string) (found []string) {
			harness.Await(t, 20*time.Second, commands, func() error {
				said, err := m.try(commands)
				if found = regexp.MustCompile(pattern).FindStringSubmatch(said); found == nil || err != nil {
					return fmt.Errorf("want %s, got %v:\n%s", pattern, err, said)
				}
				t.Log(said)
				return nil
			})
			return found[1:]
		}
		const firstKey = `proxies: 3(?s:.*)KEY .*\n\S+ +\S+ +cart:17 +0 +\d+% +(\d+) `
		ids := find(m, steps[0].Type(), firstKey+`(?s:.*)local from.*\n0\n(.+)(?s:.*\nauth\n.*?)client-info\nid=(\d+) `)
		ids[1] = find(m, steps.With("CLIENT_ADDRESS", ids[1])[1].Type(), `^id=(\d+) `)[0] // SLOWLOG has only the address
		for _, number := range []int{2, 3} {
			if find(s.machines[number], top, firstKey)[0] != ids[0] {
				t.Error("the proxies name different clients")
			}
		}
		stop()
		for _, id := range ids {
			find(m, steps.With("CLIENT_ID", id)[2].Type(), "^[01]\n")
		}
		for i, c := range clients {
			if _, err := c.Do(t.Context(), "PING"); (err != nil) != (i == slow || i == wrong || i == hot) {
				t.Errorf("client %d: %v", i, err)
			}
			c.Close()
		}
	})
}

// readWithHotKey reads a million keys at random. One client sends 5% of the requests, all for the same key.
func readWithHotKey(t *testing.T, clients []*client.Conn, hot int, pause time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	read := func(c *client.Conn, n int, key func() string) {
		for range n {
			c.Send("GET", key())
		}
		err := c.Flush(t.Context())
		for err == nil && c.Pending() > 0 {
			_, err = c.Receive(t.Context())
		}
		if err != nil {
			t.Error(err)
			cancel()
		}
	}
	running.Go(func() {
		for ; ctx.Err() == nil; poll.Sleep(ctx, pause) {
			read(clients[rand.IntN(len(clients))], 190, func() string { return fmt.Sprint("key:", rand.IntN(1e6)) })
			read(clients[hot], 10, func() string { return "cart:17" })
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

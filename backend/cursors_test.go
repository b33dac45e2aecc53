package backend_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// subscriberLink plays a proxy's subscriber connection.
type subscriberLink struct {
	t      *testing.T
	conn   net.Conn
	parser resp.Replies
	in     []byte
	cursor protocol.Cursor
}

func linkTo(p *process, cursor protocol.Cursor) *subscriberLink {
	nc, err := net.Dial("tcp", p.addr())
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { nc.Close() })
	l := &subscriberLink{t: p.t, conn: nc, cursor: cursor}
	l.do(protocol.HelloArgs(true, false)...)
	l.do(protocol.CursorsArgs()...)
	return l
}

// next returns the next frame, or nil at the end of the connection.
func (l *subscriberLink) next() []byte {
	for {
		if n, _ := l.parser.Next(l.in); n > 0 {
			frame := l.in[:n]
			l.in = l.in[n:]
			return frame
		}
		b := make([]byte, 4096)
		n, err := l.conn.Read(b)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			l.t.Fatal(err)
		} else if err != nil {
			return nil
		}
		l.in = append(l.in, b[:n]...)
	}
}

func (l *subscriberLink) send(request ...string) {
	_ = l.conn.SetDeadline(time.Now().Add(patience))
	_, _ = l.conn.Write(resp.AppendCommand(nil, request...)) // next reports a closed connection
}

// do sends a request. It returns the payloads of the messages before the reply, and then the reply's first word.
func (l *subscriberLink) do(request ...string) (got string) {
	l.send(request...)
	for frame := l.next(); frame != nil; frame = l.next() {
		v, _ := resp.Parse(frame)
		switch f, e := protocol.ParseFrame(frame), v.Elems; {
		case f.Kind == protocol.MessageCursor:
			l.cursor = f.Cursor()
		case f.Kind != protocol.NotNative && f.Kind != protocol.Refused:
		case len(e) == 0:
			return got + v.Text
		case strings.HasSuffix(e[0].Text, "message"):
			l.cursor.Messages++
			got += e[len(e)-1].Text + " "
		default:
			return got + e[0].Text
		}
	}
	return got + "closed"
}

// resumeAt resumes the pattern n* at p, and returns the replay or the first error.
func resumeAt(p *process, cursor protocol.Cursor) string {
	l := linkTo(p, cursor)
	if got := l.do(protocol.ResumeArgs(2, cursor)...); got != "OK" && got != protocol.EventsMissing {
		return got
	}
	l.do("PSUBSCRIBE", "n*")
	p.must("PUBLISH news meanwhile")
	return l.do(protocol.ReplayArgs()...)
}

func TestSubscriptionsResumeAtTheNextMaster(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, "--notify-keyspace-events", "E$")
	first, second := all[0], all[1]
	l, killed := linkTo(first, protocol.Cursor{}), linkTo(first, protocol.Cursor{})
	first.must("PUBLISH news early")
	l.do("PSUBSCRIBE", "n*")
	killed.do("PSUBSCRIBE", "n*")
	cursor := l.cursor
	first.must("EVAL redis.call('publish','news',1)redis.call('publish','news',2)redis.call('set','k',1) 0")
	if got := l.do("PING"); got != "1 2 pong" {
		t.Fatalf("the link got %q", got)
	}
	cursor.Messages = 1 // the connection was cut inside the script's messages
	first.must(fmt.Sprint("CLIENT KILL ID ", killed.cursor.Client))
	if got := resumeAt(first, killed.cursor); !strings.HasPrefix(got, "GAP ") {
		t.Errorf("a killed link got %q", got)
	}

	// The replica no longer acknowledges, so the next message is neither delivered nor replayed.
	runID := second.group("", "SEAL g 2").Pairs()["run-id"].Text
	publisher := first.dial(first.port)
	publisher.Send("PUBLISH", "news", "undone")
	if err := publisher.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the message is published", func() bool {
		return strings.Contains(first.must("INFO commandstats").Text, "cmdstat_publish:calls=4,")
	})
	incarnation := first.group("", "SEAL g 2").Pairs()["incarnation"].Text
	if got := l.do("PING"); got != "closed" {
		t.Errorf("at the demoted master, the link got %q", got)
	}
	if _, err := ask(t, first.data, "PUBLISH", "news", "lost"); err == nil || !strings.HasPrefix(err.Error(), "READONLY ") {
		t.Errorf("PUBLISH at the demoted master got %v", err)
	}
	second.group("", fmt.Sprintf("PROMOTE g 2 %s 2 1 %s", runID, incarnation))
	if got := resumeAt(second, cursor); got != "hfx" {
		t.Errorf("before the master serves, a link got %q", got)
	}
	first.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", second.port))
	testkit.Eventually(t, "the barrier is confirmed", func() bool { return second.fact("g 2 2 0", "holders-ready") == "1" })
	testkit.Eventually(t, "the new master serves", func() bool { return second.fact("g 2 2 2", "serving") == "1" })

	if got := resumeAt(second, cursor); got != "2 meanwhile OK" {
		t.Errorf("the replay is %q", got)
	}
	if got := linkTo(second, cursor).do(protocol.ResumeArgs(2, cursor)...); got != protocol.EventsMissing {
		t.Errorf("with a keyspace event after the cursor, RESUME got %q", got)
	}
	cursor.Keyspace = 1
	if got := resumeAt(second, cursor); got != "2 meanwhile meanwhile OK" {
		t.Errorf("for a link that has also received a keyspace event, the replay is %q", got)
	}
}

// A replica that has caught up with a restarted node lacks the messages that the node's file omits.
func TestNoReplayOverAFiller(t *testing.T) {
	t.Parallel()
	all := found(t, 3, 1, quietLog...)
	m, restarted, behind := all[0], all[1], all[2]
	l := linkTo(m, protocol.Cursor{})
	l.do("PSUBSCRIBE", "n*")
	settle(t, m, restarted, behind)
	behind.group("", "SEAL g 2")
	m.must("PUBLISH news " + secret)
	m.must("SET k v")
	settle(t, m, restarted)
	restarted = restarted.restart(quietLog...)
	replace(t, m, restarted)
	behind.followed(t, restarted)
	if full := restarted.info("sync_full"); full != "0" {
		t.Fatalf("%s full resyncs", full)
	}
	runID := behind.group("", "SEAL g 3").Pairs()["run-id"].Text
	behind.group("", fmt.Sprintf("PROMOTE g 3 %s 3 0", runID))
	testkit.Eventually(t, "the replica serves", func() bool { return behind.fact("g 3 3 3", "serving") == "1" })
	if got := linkTo(behind, l.cursor).do(protocol.ResumeArgs(3, l.cursor)...); !strings.HasPrefix(got, "GAP ") {
		t.Errorf("RESUME got %q", got)
	}
}

// A standby's subscribers do not continue over messages that its source could not send, nor at its next master.
func TestNoReplayOverAGapInTheSource(t *testing.T) {
	t.Parallel()
	for name, gap := range map[string]func(source *process){
		"a filler": func(source *process) { source.node.AnnounceGap() },
		"a copy": func(source *process) {
			source.mustAll("MULTI", "DEBUG CHANGE-REPL-ID", "CLIENT KILL TYPE replica", "EXEC")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := begin(t, t.TempDir(), "--enable-debug-command", "yes").loaded()
			source.must("SET k v")
			m, r := standbyOfServer(t, source)
			l := linkTo(m, protocol.Cursor{})
			l.do("PSUBSCRIBE", "n*")
			if gap(source); name == "a copy" {
				m.reportWhen("the standby is stuck", func(r protocol.SiteReport) bool { return r.State == protocol.SiteStuck })
				copyServer([]*process{m, r}, source)
			}
			testkit.Eventually(t, "the subscriber is closed", func() bool { return m.must("PUBSUB NUMPAT").Int == 0 })
			resume := func(at *process) string { return linkTo(at, l.cursor).do(protocol.ResumeArgs(2, l.cursor)...) }
			first := resume(m)
			settle(t, m, r)
			takesOver(t, r, 2, m)
			if next := resume(r); !strings.HasPrefix(first, "GAP ") || !strings.HasPrefix(next, "GAP ") {
				t.Errorf("RESUME got %q, and %q at the next master", first, next)
			}
		})
	}
}

// A long replay takes several steps, and requests behind it wait for its end. It does not count toward the output
// limit.
func TestLongReplay(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	m := found(t, 2, 1)[0]
	gone := linkTo(m, protocol.Cursor{})
	gone.do("SUBSCRIBE", "other")
	const messages = 10_000
	if _, err := ask(t, m.data, "EVAL", "for i = 1, ARGV[1] do redis.call('publish', 'news', i) end", "0", fmt.Sprint(messages)); err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	for i := range messages {
		fmt.Fprint(&want, i+1, " ")
	}
	if _, err := ask(t, m.data, "CONFIG", "SET", "client-output-buffer-limit", "pubsub 10kb 0 0"); err != nil {
		t.Fatal(err)
	}
	l := linkTo(m, gone.cursor)
	l.do(protocol.ResumeArgs(1, gone.cursor)...)
	l.do("SUBSCRIBE", "news")
	l.send(protocol.ReplayArgs()...)
	if got := l.do("PING"); got != want.String()+"OK" {
		t.Errorf("the replay has %d bytes, and ends with %q", len(got), got[max(0, len(got)-50):])
	}
}

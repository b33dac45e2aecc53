package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// linkReply returns the next reply on a proxy's link, skipping push frames.
func linkReply(t *testing.T, link *client.Conn) resp.Value {
	t.Helper()
	for {
		v, err := link.Receive(t.Context())
		if link.Broken() != nil {
			t.Fatalf("the link is closed: %v", err)
		}
		if v.Kind != '>' {
			return v
		}
	}
}

func (p *process) openLink(id string, shared bool) (link *client.Conn, reply resp.Value) {
	p.t.Helper()
	link = p.dial(p.port)
	link.Send(protocol.HelloArgs(true, false)...)
	link.Send(protocol.LinkArgs(id, shared)...)
	linkReply(p.t, link)
	return link, linkReply(p.t, link)
}

func TestLimitsDoNotCloseALink(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const mb = 1 << 20
	p := begin(t, t.TempDir(), "--client-output-buffer-limit", "normal 100kb 0 0", "--client-query-buffer-limit", "1mb",
		"--proto-max-bulk-len", "2mb", "--maxmemory-clients", "200kb")
	p.must("SETRANGE large 999999 x")
	p.must("SADD set a")
	for id, shared := range map[string]bool{"shared": true, "dedicated": false} {
		link, _ := p.openLink(id, shared)
		for want, args := range map[string][]string{
			"client-query-buffer-limit":  {"SET", "k", strings.Repeat("x", mb+1)},
			"invalid bulk length":        {"SET", "k", strings.Repeat("x", 3*mb)},
			"client-output-buffer-limit": {"SRANDMEMBER", "set", "-999999999"},
		} {
			link.Send(args...)
			if v := linkReply(t, link); !strings.Contains(v.Text, want) {
				t.Errorf("%s link: got %.80q, want %q", id, v.Text, want)
			}
		}
		const reads = 30 // more than the sockets take, so the node has to pause and resume
		for range reads {
			link.Send("GET", "large")
		}
		for range reads {
			if v := linkReply(t, link); len(v.Text) != 1_000_000 {
				t.Fatalf("%s link: got %.80q", id, v.Text)
			}
			p.must("PING") // not evicted for the link's memory
		}
	}
}

func TestFullNodeAdmitsComponents(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	p := begin(t, t.TempDir(), "--maxclients", "1")
	p.must("SET k v")
	w := p.wire()
	w.command("PING")
	w.expect("-ERR max number of clients reached\r\n")
	if _, v := p.openLink("dedicated", false); v.Text != "ERR max number of clients reached" {
		t.Errorf("a link for one client: %+v", v)
	}
	if _, v := p.openLink("shared", true); v.Kind != ':' {
		t.Errorf("a shared link: %+v", v)
	}
	v, _ := p.dial(p.port).Do(t.Context(), protocol.HelloArgs(false, false)...)
	hello, err := protocol.ParseHelloReply(v)
	if err != nil {
		t.Fatalf("a sentinel on the data port: %v", err)
	}
	for i := range 1000 {
		if _, err := p.dial(hello.ControlPort).Do(t.Context(), protocol.WatchArgs()...); err != nil {
			t.Fatalf("proxy %d on the control port: %v", i, err)
		}
	}
	if _, err := p.dial(hello.ControlPort).Do(t.Context(), protocol.DeclareArgs()...); err != nil {
		t.Errorf("a sentinel on the control port: %v", err)
	}
	replica := begin(t, t.TempDir())
	replica.follows(p)
	replica.inSync()

	p.must("CONFIG SET requirepass secret")
	if v, _ := p.dial(hello.ControlPort).Do(t.Context(), make([]string, 11)...); !strings.Contains(v.Text, "unauthenticated multibulk length") {
		t.Errorf("11 arguments on the control port before the login: %+v", v)
	}
}

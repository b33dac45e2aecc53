package engine

import (
	"strings"
	"testing"

	dial "holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// TLS clients cannot move. They get their last replies and are closed, and the next process has the port.
func TestReloadDrainsTLSClients(t *testing.T) {
	t.Parallel()
	r, file, secure := redistest.Start(t), selfsigned.File(t, "proxy"), freeport.Addr(t)
	_, port := hostPort(secure)
	flags := []string{"--master", r.Addr, "--drain-timeout", "60s", "--tls-port", port,
		"--tls-cert-file", file, "--tls-key-file", file, "--tls-ca-cert-file", file}
	p, addr := startProxy(t, flags...)
	cfg, err := netio.ClientTLS(&conf.TLS{CertFile: file, KeyFile: file, CACertFile: file})
	if err != nil {
		t.Fatal(err)
	}
	direct := connect(t, r.Addr)
	connectTLS := func() *conn {
		c, err := dial.Dial(direct.ctx, secure, dial.Options{TLS: cfg})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return &conn{c, t, direct.ctx}
	}
	subscriber, writer := connectTLS(), connectTLS()
	subscriber.want("[subscribe c 1]", "SUBSCRIBE", "c")
	direct.want("OK", "CLIENT", "PAUSE", "60000", "WRITE")
	writer.Send("INCR", "n")
	writer.flush()
	testkit.Eventually(t, "the write waits", func() bool { return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:1") })
	resumed := make(chan error, 1)
	go func() {
		_, _ = subscriber.Receive(subscriber.ctx) // returns when the drain closes the subscriber
		_, err := direct.Do(direct.ctx, "CLIENT", "UNPAUSE")
		resumed <- err
	}()
	replace(t, p, addr, flags...)
	if err := <-resumed; err != nil {
		t.Fatal(err)
	}
	writer.hears("1")
	for _, c := range []*conn{subscriber, writer} {
		if v, err := c.Do(c.ctx, "PING"); err == nil {
			t.Errorf("a drained client got %s", text(v))
		}
	}
	connectTLS().want("2", "INCR", "n")
}

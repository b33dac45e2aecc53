package view

import (
	"log/slog"
	"net"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/conf"
	"holdfast/proxy"
)

// A proxy that answers PING and cannot reach its master has a problem.
func TestProxyWithoutItsMaster(t *testing.T) {
	addr := freeport.Addr(t)
	host, port, _ := net.SplitHostPort(addr)
	settings, err := conf.New[conf.ProxyConfig]("--bind", host, "--port", port, "--master", freeport.Addr(t), "--hold-timeout", "100")
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.New(settings.Config(), slog.New(slog.DiscardHandler))
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if got := InspectProxy(t.Context(), addr); got.Err != nil || got.Conditions.Err() == nil || got.Conditions[0].Kind != "no-master" {
		t.Errorf("%+v", got)
	}
}

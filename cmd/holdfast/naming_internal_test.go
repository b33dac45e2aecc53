package main

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/netio"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/serve"
	programs "holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// tools has a command line for each tool that connects, with a place for the server.
var tools = []string{
	"cli %s GET k", "cli %s --pipe", "cli %s --restore empty.rdb --dry-run", "bench %s -c 1 -n 1 GET k", "health %s", "check-server %s",
	"status %s", "remove h %s", "backup restore empty.rdb %s --dry-run", "drill switchover --dir . %s",
}

// enterWithCA is like enterEmptyDir, with a group's CA and its files for an application. It returns the
// configurations of an endpoint that requires a client certificate, and of a component's port.
func enterWithCA(t *testing.T) (endpoint, component *tls.Config) {
	ca, err := groupca.New(time.Now())
	must(t, err)
	text, _ := ca.PEM()
	app, _ := ca.Application("app", time.Hour, time.Now())
	cert, key, _ := groupca.Encode(app)
	enterEmptyDir(t, map[string]string{
		"group.pem": string(text), "ca.crt": string(ca.PublicPEM()), "app.crt": string(cert), "app.key": string(key), "app.pem": string(cert) + string(key),
		"password": "p@ss/1\n", "empty.rdb": "REDIS0009\xff\x00\x00\x00\x00\x00\x00\x00\x00",
	})
	own, _ := ca.Component(nil, time.Hour, time.Now())
	group, err := netio.NewGroupTLS(func() *conf.TLS { return &conf.TLS{GroupCA: "group.pem"} }, nil)
	must(t, err)
	return &tls.Config{Certificates: []tls.Certificate{own}, ClientCAs: ca.Pool(), ClientAuth: tls.RequireAndVerifyClientCert}, group.Links()
}

// way is a way to name a server. PORT and ADDR stand for those of server.
type way struct {
	server     *fake
	flags      string
	sent, said string // expected among the requests, and on standard error
}

func (w way) check(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		line := fmt.Sprintf(tool, strings.NewReplacer("PORT", w.server.port, "ADDR", w.server.addr).Replace(w.flags))
		o := w.server.observe(t, line)
		if !strings.Contains(o.requests, w.sent) || !strings.Contains(o.errs, w.said) || w.said == "" && strings.Contains(o.errs, "Warning") ||
			w.sent == "" && strings.Contains(o.requests, "AUTH") || strings.Contains(o.out+o.errs, "ss/1") {
			t.Errorf("%s: %+v\nwant the request %q and the message %q", line, o, w.sent, w.said)
		}
	}
}

func TestEveryToolTakesEveryName(t *testing.T) {
	testkit.Long(t)
	endpointTLS, componentTLS := enterWithCA(t)
	plain, v6 := startFake(t, "127.0.0.1:0", nil), startFake(t, "[::1]:0", nil)
	endpoint, component := startFake(t, "127.0.0.1:0", endpointTLS), startFake(t, "127.0.0.1:0", componentTLS)
	const login, sent = " --user ops --password-file password", "AUTH ops p@ss/1"
	for _, w := range []way{
		{plain, "-p PORT" + login, sent, ""},
		{plain, "-h localhost -p PORT --user ops -a p@ss/1", sent, ""},
		{plain, "--host ADDR" + login, sent, ""},
		{plain, "-u redis://ops:p%40ss%2F1@ADDR", sent, ""},
		{plain, "-h valkey://:p%40ss%2F1@127.0.0.1 --port PORT --user ops", sent, ""},
		{v6, "-h ::1 -p PORT" + login, sent, ""},
		{v6, "-h [::1] -p PORT" + login, sent, ""},
		{v6, "-u redis://ADDR" + login, sent, ""},
		{endpoint, "-u rediss://ADDR --cacert ca.crt --cert app.crt --key app.key" + login, sent, ""},
		{endpoint, "-p PORT --tls --insecure --cert app.pem" + login, sent, ""},
		{component, "-p PORT --tls-group-ca group.pem" + login, sent, ""},
		{plain, "-p PORT --cacert ca.crt" + login, sent, "--cacert has no effect without --tls"},
		{plain, "-u redis://ops:p%40ss%2F1@ADDR -a other", "AUTH ops", "password is given twice"},
		{plain, "-u redis://ADDR -p 1", "", "port is given twice"},
		{plain, "-u redis://ops:p@ss/1@ADDR", "", "invalid URI"},
		{plain, "-h ADDR,ADDR", "", "is not an address"},
		{endpoint, "-p PORT --tls --cacert ca.crt --cert app.crt", "", "--cert needs --key"},
		{endpoint, "-p PORT", "", "expects TLS: use --tls"},
		{endpoint, "-p PORT" + login, "", "expects TLS: use --tls"},
		{plain, "-p PORT --tls", "", "does not use TLS"},
		{endpoint, "-p PORT --tls", "", "unknown CA"},
		{endpoint, "-p PORT --tls --cacert ca.crt", "", "requires a client certificate"},
		{component, "-p PORT --tls --cacert ca.crt --cert app.pem", "", "or --tls-group-ca"},
	} {
		ca := map[*fake]string{endpoint: "group.pem", component: "group.pem"}[w.server]
		must(t, os.WriteFile("up.json", fmt.Appendf(nil, `{"sentinels": [{"addr": %q}], "tls_group_ca": %q}`, w.server.addr, ca), 0o600)) // for drill
		w.check(t, slices.DeleteFunc(slices.Clone(tools), func(tool string) bool {
			return strings.Contains(tool, "restore") && w.server != plain && w.sent == "" // it would retry for a second
		})...)
	}
	way{endpoint, "-p PORT" + login, "", "expects TLS: use --tls"}.check(t, tools[2], tools[8])
	for _, address := range []string{"ADDR" + login, "::1 -p PORT" + login, "redis://ops:p%40ss%2F1@ADDR"} {
		way{v6, address, sent, ""}.check(t, "health %s", "check-server %s", "status %s")
	}
	way{endpoint, "rediss://ops:p%40ss%2F1@ADDR --cacert ca.crt --cert app.pem", sent, ""}.check(t, "status --sentinel %s", "remove h --sentinel %s", "status --proxy %s")
	plain.silent.Store(true)
	way{plain, "-p PORT --tls", "", "does not use TLS"}.check(t, "cli %s GET k")
	pipe, writer, err := os.Pipe()
	must(t, err)
	defer pipe.Close()
	writer.WriteString("p@ss/1\n")
	writer.Close()
	way{v6, fmt.Sprint("--sentinel ADDR --password-file /dev/fd/", pipe.Fd()), "AUTH holdfast-group p@ss/1", ""}.check(t, "remove h %s")
	for _, tool := range []string{"health", "status", "check-server", "drill", "remove", "cli"} {
		if o := plain.observe(t, tool+" -h"); o.status != 0 || !strings.Contains(o.out, "Usage:") {
			t.Errorf("%s -h: %+v", tool, o)
		}
	}
	f, _ := parseCLI(t, "-s", "redis.sock")
	if s, err := f.server.Server(t.Context()); err != nil || s.Addr != "./redis.sock" {
		t.Errorf("a socket is not a path: %q, %v", s.Addr, err)
	}
}

func TestToolsFindTheirMachine(t *testing.T) {
	endpointTLS, componentTLS := enterWithCA(t)
	proxy, endpoint := startFake(t, "127.0.0.2:0", nil), startFake(t, "127.0.0.2:0", endpointTLS)
	node, sentinel := startFake(t, "127.0.0.2:0", componentTLS), startFake(t, "127.0.0.2:0", componentTLS)
	member, stranger, neighbor := startFake(t, "127.0.0.3:"+node.port, componentTLS), startFake(t, "127.0.0.1:"+proxy.port, nil), startFake(t, "127.0.0.2:0", nil)
	configure := func(proxyPort string) {
		for kind, text := range map[conf.Part]string{
			conf.Proxy: fmt.Sprintf("port = %s\ntls-port = %s\ngroup = 'g'\nsentinels = ['%s']", proxyPort, endpoint.port, sentinel.addr),
			conf.Node:  "port = " + node.port,
			conf.Sentinel: "port = " + sentinel.port +
				"\n[raft]\nid = 'a'\nlisten = '127.0.0.2:1'\nmembers = ['a=127.0.0.2:1', 'b=127.0.0.3:1', 'c=127.0.0.4:1']",
		} {
			must(t, os.MkdirAll(filepath.Dir(serve.File("data", kind)), 0o700))
			must(t, os.WriteFile(serve.File("data", kind), []byte("bind = '127.0.0.2'\npassword-file = 'password'\ntls-group-ca = 'group.pem'\n"+text), 0o600))
		}
		must(t, os.WriteFile("data/sentinel/raft.db", nil, 0o600))
	}
	configure(proxy.port)
	running, err := programs.LockDir(t.Context(), "data")
	must(t, err)
	defer running.Close()
	const sent = "AUTH holdfast-group p@ss/1"
	single, writers := []string{tools[0], tools[3], tools[4], tools[5], tools[8]}, []string{tools[0], tools[2], tools[3], tools[8]}
	for _, w := range []way{
		{proxy, "--dir data", sent, ""},
		{endpoint, "--dir data --tls", sent, ""},
		{node, "-p PORT", sent, ""},
		{sentinel, "-p PORT", sent, ""},
		{member, "-h ADDR", sent, ""},
		{proxy, "-h ADDR -a typed", "typed", ""},
		{proxy, "-h ADDR --user ops", "", "without a password"},
		{neighbor, "-h ADDR", "", ""},
		{stranger, "--host= -p PORT", "", "--host is empty"},
		{stranger, "-h ADDR", "", ""},
		{proxy, "-h ADDR --dir missing", "", "does not run in missing"},
	} {
		w.check(t, single...)
	}
	way{node, "-u redis://ADDR", "", "expects TLS"}.check(t, single[:4]...)
	way{sentinel, "-p PORT", sent, ""}.check(t, "status %s", "remove h %s", "token list %s")
	way{sentinel, "--sentinel ADDR", sent, ""}.check(t, "status %s", "remove h %s", "token list %s")
	way{neighbor, "-h ADDR", "", ""}.check(t, "status %s", "remove h %s", "token list %s")
	way{stranger, "-p PORT", "", "using the server at " + stranger.addr}.check(t, append(writers, tools[5])...)
	way{node, "-p PORT", sent, "Using " + node.addr}.check(t, writers[1:]...)
	configure("0")
	way{endpoint, "--dir data", sent, ""}.check(t, single...)
	running.Close()
	way{node, "-h ADDR --tls-group-ca group.pem", "", ""}.check(t, single...)
}

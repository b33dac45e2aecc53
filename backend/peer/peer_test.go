package peer

import (
	"crypto/tls"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/netio"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func fileWith(t *testing.T, text []byte) string {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// serve starts a server that answers whatever arrives. secure may be nil.
func serve(t *testing.T, secure *tls.Config, answer func(request string) string) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				buf := make([]byte, 16<<10)
				for n, err := conn.Read(buf); err == nil; n, err = conn.Read(buf) {
					conn.Write([]byte(answer(string(buf[:n]))))
				}
			}()
		}
	}()
	return l.Addr().String()
}

func TestOwnPasswordGoesOnlyToTheOwnCA(t *testing.T) {
	newCA := func() string { return fileWith(t, must(must(groupca.New(time.Now())).PEM())) }
	own, other, cert := newCA(), newCA(), selfsigned.File(t, "server")
	leaf := must(tls.LoadX509KeyPair(cert, cert)).Leaf
	public := fileWith(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}))
	servers := map[string]*tls.Config{ // by their CA
		"": nil, own: must(netio.ClientTLS(&conf.TLS{GroupCA: own})), other: must(netio.ClientTLS(&conf.TLS{GroupCA: other})),
		cert: must(netio.ServerTLS(&conf.TLS{CertFile: cert, KeyFile: cert, CACertFile: cert, AuthClients: "yes"})),
	}
	for name, c := range map[string]struct {
		cfg     conf.NodeConfig
		reaches string
	}{
		"no TLS":          {},
		"group CA":        {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{GroupCA: own}}}, own},
		"optional":        {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{GroupCA: own, GroupOptional: true}}}, own},
		"plain source":    {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{GroupCA: own}}, SourceTLS: "no"}, ""},
		"system CAs":      {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{GroupCA: own}}, SourceTLS: "yes"}, "none"},
		"another group":   {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{GroupCA: own, GroupOptional: true}}, SourceCA: other}, other},
		"server":          {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{GroupCA: own, ClientCertFile: cert, ClientKeyFile: cert}}, SourceCA: public}, cert},
		"tls-replication": {conf.NodeConfig{Common: conf.Common{TLS: conf.TLS{Outgoing: true, CertFile: cert, KeyFile: cert, CACertFile: cert}}}, cert},
	} {
		c.cfg.Passwords = []string{"own-secret"}
		for ca, secure := range servers {
			var told atomic.Bool
			addr := serve(t, secure, func(request string) string {
				told.CompareAndSwap(false, strings.Contains(request, "own-secret"))
				return "-ERR as a plain node answers a handshake\r\n"
			})
			conn, err := Dial(t.Context(), &c.cfg, addr)
			if err == nil {
				conn.Close()
			}
			if reached := ca == c.reaches; (err == nil) != reached || told.Load() != (reached && ca == own) {
				t.Errorf("%s, at a server with the CA %q: error %v, password sent: %v", name, ca, err, told.Load())
			}
		}
	}
}

func TestFind(t *testing.T) {
	answering := func(reply string) string { return serve(t, nil, func(string) string { return reply }) }
	masterOf := func(group string) string {
		return answering(string(resp.AppendBulkString(nil, `{"group":"`+group+`"}`)))
	}
	master, stranger, replica, silent, closed := masterOf("g"), masterOf("h"), answering("-NOTMASTER\r\n"), answering(""), freeport.Addr(t)
	host, port, _ := net.SplitHostPort(master)
	sentinel := answering(string(resp.AppendCommand(nil, host, port)))
	for name, p := range map[string]protocol.SitePeer{
		"among others":         {Group: "g", Addrs: []string{silent, closed, stranger, replica, answering("+{\r\n"), master}},
		"typed is a replica":   {Group: "g", Addrs: []string{replica}, Nodes: []string{silent, replica, master}},
		"typed is dead":        {Group: "g", Addrs: []string{silent}, Nodes: []string{master}},
		"nothing was typed":    {Group: "g", Nodes: []string{silent, master}},
		"the master is new":    {Group: "g", Nodes: []string{closed, answering("-" + Referral + master + "\r\n")}},
		"Sentinel":             {MasterName: "m", Addrs: []string{silent, answering("*-1\r\n"), sentinel}, Nodes: []string{replica}},
		"Sentinels have ended": {MasterName: "m", Addrs: []string{closed}, Nodes: []string{master}},
	} {
		if got, err := find(t.Context(), new(conf.NodeConfig), p); got != master {
			t.Errorf("%s: found %q, %v; want %s", name, got, err, master)
		}
	}
	_, err := find(t.Context(), new(conf.NodeConfig), protocol.SitePeer{Group: "g", Addrs: []string{stranger, replica}})
	if err == nil || !strings.Contains(err.Error(), stranger+": it belongs to the group h") {
		t.Errorf("without a master: %v", err)
	}
}

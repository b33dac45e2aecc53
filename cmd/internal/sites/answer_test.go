package sites

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// replying starts a server that gives one reply to everything. Without a reply it hangs up, like a relay to a lost site.
func replying(t *testing.T, secure *tls.Config, reply string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	serve := func(raw net.Conn) {
		defer raw.Close()
		conn, buf := raw, make([]byte, 16<<10)
		if secure != nil {
			conn = tls.Server(raw, secure)
			defer io.Copy(io.Discard, raw) // a reset must not overtake an alert
		}
		for _, err := conn.Read(buf); err == nil && reply != ""; _, err = conn.Read(buf) {
			io.WriteString(conn, reply+"\r\n")
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

func TestSourceThatDeniesAccessIsNotLost(t *testing.T) {
	cert, other, password := selfsigned.File(t, "source"), selfsigned.File(t, "other"), filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("wrong\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	secure, err := netio.ServerTLS(&conf.TLS{CertFile: cert, KeyFile: cert, CACertFile: cert, AuthClients: "yes"})
	if err != nil {
		t.Fatal(err)
	}
	with := func(ca, own string) conf.TLS {
		return conf.TLS{Outgoing: true, CACertFile: ca, CertFile: own, KeyFile: own}
	}
	lost := replying(t, nil, "")
	for name, c := range map[string]struct {
		addr string
		tls  conf.TLS
		want bool
	}{
		"wrong password":           {replying(t, nil, "-NOAUTH Authentication required."), conf.TLS{}, true},
		"wrong server certificate": {replying(t, secure, "+OK"), with(other, cert), true},
		"wrong client certificate": {replying(t, secure, "+OK"), with(cert, other), true},
		"TLS at a plain port":      {replying(t, nil, "-ERR unknown command"), with(cert, cert), true},
		"no TLS at a TLS port":     {replying(t, nil, "-"+protocol.PhraseExpectsTLS), conf.TLS{}, true},
		"lost":                     {lost, conf.TLS{}, false},
		"lost, with TLS":           {lost, with(cert, cert), false},
	} {
		cfg := &conf.NodeConfig{Common: conf.Common{TLS: c.tls}, SourcePasswordFile: password}
		for _, source := range []protocol.SitePeer{{Addrs: []string{c.addr}}, {Group: "g", Addrs: []string{lost, c.addr}}, {MasterName: "m", Addrs: []string{lost, c.addr}}} {
			if _, _, err := peer.ConnectMaster(t.Context(), cfg, source); err == nil || isAnswer(err) != c.want {
				t.Errorf("%s, %+v: isAnswer(%v) is not %v", name, source, err, c.want)
			}
		}
	}
}

func TestSurvivorOfALostGroupIsNoAnswer(t *testing.T) {
	for reply, want := range map[string]bool{
		"-" + peer.Referral + replying(t, nil, ""): false,
		"-NOTMASTER the sentinels cannot log in":   false,
		"-LOADING":                                 false,
		"-NOPERM no permissions":                   true, // it may be the master
	} {
		source := protocol.SitePeer{Group: "g", Addrs: []string{replying(t, nil, reply)}}
		if _, _, err := peer.ConnectMaster(t.Context(), new(conf.NodeConfig), source); err == nil || isAnswer(err) != want {
			t.Errorf("isAnswer(%v) is not %v", err, want)
		}
	}
}

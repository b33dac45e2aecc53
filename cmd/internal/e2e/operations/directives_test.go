package operations

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// These tests cover the directives that all three components have.

func eachComponent(t *testing.T, test func(t *testing.T, kind string)) {
	for _, kind := range []string{"node", "sentinel", "proxy"} {
		t.Run(kind, func(t *testing.T) {
			harness.Parallel(t)
			test(t, kind)
		})
	}
}

// startSingle runs one component, and returns its address once it listens. master is the node that it
// replicates, monitors or serves; a node needs none.
func startSingle(t *testing.T, kind, host, master string, flags ...string) (addr string) {
	t.Helper()
	port := strconv.Itoa(freeport.Port(t))
	args := []string{kind, "--bind", host, "--port", port, "--dir", t.TempDir()}
	switch kind {
	case "node":
		args = append(args, "--save", "", "--control-port", strconv.Itoa(freeport.Port(t)))
		if master != "" {
			args = append(args, "--replicaof", strings.Replace(master, ":", " ", 1))
		}
	case "sentinel":
		args = append(args, "--raft.single", "yes", "--raft.listen", freeport.Addr(t), "--monitor.g.master", master, "--monitor.g.quorum", "1")
	case "proxy":
		args = append(args, "--master", master, "--drain-timeout", "0")
	}
	harness.Spawn(t, exec.Command(harness.Program(), append(args, flags...)...))
	addr = net.JoinHostPort(host, port)
	harness.AwaitListener(t, addr)
	return addr
}

func TestDirectivesOfTheProcess(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	eachComponent(t, func(t *testing.T, kind string) {
		dir, admin := t.TempDir(), freeport.Addr(t)
		log, pidFile, socket := filepath.Join(dir, "log"), filepath.Join(dir, "pid"), filepath.Join(dir, "s")
		addr := startSingle(t, kind, "127.0.0.2", freeport.Addr(t), "--daemonize", "yes", "--pidfile", pidFile, "--admin", admin,
			"--logfile", log, "--log-format", "json", "--loglevel", "warning", "--unixsocket", socket, "--unixsocketperm", "710", "--tcp-keepalive", "5000")
		var pid int
		harness.Await(t, 10*time.Second, "the pidfile is written", func() (err error) {
			text, _ := os.ReadFile(pidFile)
			pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
			return err
		})
		stop := sync.OnceFunc(func() { syscall.Kill(pid, syscall.SIGTERM) })
		defer stop()
		if session, _ := unix.Getsid(pid); session != pid {
			t.Errorf("process %d is no daemon: it belongs to session %d", pid, session)
		}
		harness.Await(t, 10*time.Second, "the other listeners are open", func() error {
			if info, err := os.Stat(socket); err != nil || info.Mode() != os.ModeSocket|0o710 {
				return fmt.Errorf("the Unix socket: %v, %v", info, err)
			}
			_, err := harness.Get("http://" + admin + "/metrics")
			return err
		})
		awaitKeepAlive(t, addr, 5000)

		if err := os.Rename(log, log+".1"); err != nil {
			t.Fatal(err)
		}
		stop()
		harness.Await(t, 20*time.Second, "the process ends", func() error {
			if harness.IsAlive(pid) {
				return errors.New("it runs")
			}
			return nil
		})
		rotated, _ := os.ReadFile(log + ".1")
		current, _ := os.ReadFile(log)
		if !strings.Contains(string(current), "bye bye") {
			t.Errorf("the log after the rotation: %q", current)
		}
		for line := range strings.Lines(string(rotated) + string(current)) {
			var entry struct{ Level string }
			if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.Level == "INFO" {
				t.Errorf("logged %q (%v)", line, err)
			}
		}
	})
}

// awaitKeepAlive waits until the server's side of a new connection has a keepalive timer of the given number of seconds.
func awaitKeepAlive(t *testing.T, addr string, seconds int) {
	t.Helper()
	harness.Await(t, 10*time.Second, "connections are kept alive", func() error {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		defer nc.Close()
		time.Sleep(10 * time.Millisecond) // the server sets the option after accept
		port := func(a net.Addr) int { return a.(*net.TCPAddr).Port }
		sockets, _ := os.ReadFile("/proc/net/tcp")
		timer := regexp.MustCompile(fmt.Sprintf(`:%04X \w+:%04X 01 \S+ 02:(\w+)`, port(nc.RemoteAddr()), port(nc.LocalAddr()))).FindSubmatch(sockets)
		if timer == nil {
			return errors.New("there is no timer")
		}
		if ticks, _ := strconv.ParseInt(string(timer[1]), 16, 64); int(ticks/100) > seconds || int(ticks/100) < seconds-60 {
			return fmt.Errorf("the first probe is due in %d s", ticks/100)
		}
		return nil
	})
}

func TestProtectedModeOfEachComponent(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		const outside = "192.0.2.1"
		harness.MustRun(t, "ip", "address", "add", outside+"/32", "dev", "lo")
		eachComponent(t, func(t *testing.T, kind string) {
			for flags, want := range map[string]string{"": "DENIED", "--protected-mode no": "OK"} {
				addr := startSingle(t, kind, outside, freeport.Addr(t), strings.Fields(flags)...)
				harness.Await(t, 10*time.Second, "it applies", func() error {
					v, err := harness.Do(t, time.Minute, addr, "QUIT")
					if !strings.HasPrefix(v.Text, want) {
						return fmt.Errorf("with the flags %q: %q, %v", flags, v.Text, err)
					}
					return nil
				})
			}
		})
	})
}

func TestPasswordMayBeOptional(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	eachComponent(t, func(t *testing.T, kind string) {
		for optional, want := range map[string]string{"yes": "PONG", "no": "NOAUTH"} {
			addr := startSingle(t, kind, "127.0.0.1", freeport.Addr(t), "--password", "secret", "--password-optional", optional)
			harness.Await(t, 5*time.Second, "PING is answered "+want, func() error {
				if v, err := harness.Do(t, time.Minute, addr, "PING"); !strings.HasPrefix(v.Text, want) {
					return fmt.Errorf("%q, %v", v.Text, err)
				}
				return nil
			})
		}
	})
}

// encryptedKey returns a file with the key of a selfsigned.File, protected by a pass phrase.
func encryptedKey(t *testing.T, file, pass string) string {
	text, _ := os.ReadFile(file)
	_, rest := pem.Decode(text)
	key, _ := pem.Decode(rest)
	//lint:ignore SA1019 OpenSSL writes such keys
	block, err := x509.EncryptPEMBlock(rand.Reader, key.Type, key.Bytes, []byte(pass), x509.PEMCipherAES128)
	name := filepath.Join(t.TempDir(), "key")
	if err != nil || os.WriteFile(name, pem.EncodeToMemory(block), 0o600) != nil {
		t.Fatalf("cannot write the key: %v", err)
	}
	return name
}

func TestDirectivesOfTLS(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	eachComponent(t, func(t *testing.T, kind string) {
		inward, outward := selfsigned.File(t, "inward"), selfsigned.File(t, "outward")
		masterCert, clientCert := selfsigned.File(t, "master"), selfsigned.File(t, "client")
		load := func(file string) []tls.Certificate {
			pair, err := tls.LoadX509KeyPair(file, file)
			if err != nil {
				t.Fatal(err)
			}
			return []tls.Certificate{pair}
		}
		master, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: freeport.Port(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer master.Close()
		port := freeport.Port(t)
		startSingle(t, kind, "127.0.0.1", master.Addr().String(), "--tls-port", strconv.Itoa(port), "--tls-replication", "yes",
			"--tls-cert-file", inward, "--tls-key-file", encryptedKey(t, inward, "one"), "--tls-key-file-pass", "one",
			"--tls-client-cert-file", outward, "--tls-client-key-file", encryptedKey(t, outward, "two"), "--tls-client-key-file-pass", "two",
			"--tls-ca-cert-dir", filepath.Dir(masterCert), "--tls-ca-cert-file", clientCert,
			"--tls-auth-clients", "optional", "--tls-protocols", "TLSv1.2", "--tls-session-caching", "no")

		handshake := func(c *tls.Conn, peer string) error {
			defer c.Close()
			c.SetDeadline(time.Now().Add(10 * time.Second))
			if err := c.Handshake(); err != nil {
				return err
			}
			if s := c.ConnectionState(); s.PeerCertificates[0].Subject.CommonName != peer || s.Version != tls.VersionTLS12 || s.DidResume {
				t.Errorf("certificate %s, %s, resumed: %v", s.PeerCertificates[0].Subject, tls.VersionName(s.Version), s.DidResume)
			}
			return nil
		}
		harness.Await(t, 10*time.Second, "it connects to the master", func() error {
			master.SetDeadline(time.Now().Add(10 * time.Second))
			nc, err := master.Accept()
			if err != nil {
				return err
			}
			return handshake(tls.Server(nc, &tls.Config{Certificates: load(masterCert), ClientAuth: tls.RequireAnyClientCert}), "outward")
		})
		sessions := tls.NewLRUClientSessionCache(1)
		for _, shown := range []*tls.Certificate{{}, &load(clientCert)[0]} {
			cfg := &tls.Config{InsecureSkipVerify: true, ClientSessionCache: sessions,
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return shown, nil }}
			harness.Await(t, 10*time.Second, "it accepts a client", func() error {
				nc, err := net.Dial("tcp", harness.Local(port))
				if err != nil {
					return err
				}
				return handshake(tls.Client(nc, cfg), "inward")
			})
		}
	})
}

func TestRaftPortSpeaksTLS(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	cert, raft := selfsigned.File(t, "raft"), freeport.Addr(t)
	startSingle(t, "sentinel", "127.0.0.1", freeport.Addr(t), "--raft.tls", "yes", "--raft.listen", raft,
		"--tls-cert-file", cert, "--tls-key-file", cert, "--tls-ca-cert-file", cert)
	harness.Await(t, 5*time.Second, "the raft port presents a certificate", func() error {
		c, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", raft, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			return err
		}
		c.Close()
		return nil
	})
}

// connectWith opens a connection and sends a request without waiting for the reply. "" sends nothing.
func connectWith(t *testing.T, addr, request string) *client.Conn {
	t.Helper()
	c := harness.Dial(t, addr, client.Options{Timeout: 30 * time.Second})
	if request != "" {
		c.Tell(strings.Fields(request)...)
		harness.Must(t, c.Flush(t.Context()))
	}
	return c
}

// closesWithin discards replies, and reports whether the server closes the connection in time.
func closesWithin(t *testing.T, c *client.Conn, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for c.Broken() == nil {
		c.Receive(ctx)
	}
	return !errors.Is(c.Broken(), context.DeadlineExceeded)
}

func TestTimeoutClosesOnlyIdleClients(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	node := startSingle(t, "node", "127.0.0.1", "", "--timeout", "1")
	proxy := startSingle(t, "proxy", "127.0.0.1", node, "--timeout", "1")
	sentinel := startSingle(t, "sentinel", "127.0.0.1", freeport.Addr(t), "--timeout", "1")
	idle, spared := map[string]*client.Conn{}, map[string]*client.Conn{}
	for _, c := range []struct{ kind, addr, idle, spared string }{
		{"node", node, ",PING,MULTI,WATCH k,CLIENT TRACKING ON", "SUBSCRIBE c,PSUBSCRIBE c,SSUBSCRIBE c,MONITOR,BLPOP k 0,HOLDFAST HELLO 1 PROXY"},
		{"proxy", proxy, ",PING,MULTI,WATCH k,CLIENT TRACKING ON,CLIENT NO-TOUCH ON", "SUBSCRIBE c,PSUBSCRIBE c,SSUBSCRIBE c,MONITOR,BLPOP k 0"},
		{"sentinel", sentinel, ",PING,UNSUBSCRIBE", "SUBSCRIBE c,PSUBSCRIBE c,HOLDFAST HELLO 1,HOLDFAST WATCH g"},
	} {
		for request := range strings.SplitSeq(c.spared, ",") {
			spared[c.kind+" "+request] = connectWith(t, c.addr, request)
		}
		for request := range strings.SplitSeq(c.idle, ",") {
			idle[c.kind+" "+request] = connectWith(t, c.addr, request)
		}
	}
	workers := []*client.Conn{connectWith(t, node, "BLPOP jobs 0"), connectWith(t, proxy, "BLPOP jobs 0")}
	for name, c := range idle {
		if !closesWithin(t, c, 30*time.Second) {
			t.Fatalf("%s: the idle client stays connected", name)
		}
	}

	// The time in BLPOP is not idle time.
	pushed := time.Now()
	harness.MustDo(t, node, "RPUSH", "jobs", "a", "b")
	var all sync.WaitGroup
	for i, c := range workers {
		all.Go(func() {
			if !closesWithin(t, c, 30*time.Second) || time.Since(pushed) < 990*time.Millisecond {
				t.Errorf("worker %d, %v after its job: %v", i, time.Since(pushed), c.Broken())
			}
		})
	}
	for name, c := range spared {
		all.Go(func() {
			if closesWithin(t, c, time.Second) {
				t.Errorf("%s: %v", name, c.Broken())
			}
		})
	}
	all.Wait()
}

// CONFIG SET at one proxy applies to the clients of the other, also after the master and that proxy have died.
func TestConfigSetReachesEveryProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--proxies 2 --restart-after 100ms --proxy.tcp-keepalive 100")
	c.AwaitHealthy()
	other := c.State().Proxies[1]
	awaitSetting := func(name, want string) {
		t.Helper()
		harness.Await(t, 20*time.Second, name+" is "+want, func() error {
			if v, err := harness.Do(t, time.Minute, other.Addr, "CONFIG", "GET", name); v.Pairs()[name].Text != want {
				return fmt.Errorf("%v, %v", v.Strings(), err)
			}
			return nil
		})
	}
	awaitSetting("tcp-keepalive", "100")
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "tcp-keepalive", "4000", "maxclients", "40", "proto-max-bulk-len", "1mb")
	awaitKeepAlive(t, other.Addr, 4000)
	awaitKeepAlive(t, c.Master().Addr, 4000)

	c.Kill(c.Master())
	c.Kill(other)
	c.AwaitRestart(other)
	awaitSetting("maxclients", "40")
	awaitKeepAlive(t, other.Addr, 4000)
	large, established := strings.Repeat("x", 1<<20+1), connectWith(t, other.Addr, "")
	if _, err := harness.Do(t, time.Minute, other.Addr, "ECHO", large); err == nil {
		t.Error("an argument above proto-max-bulk-len is accepted")
	}
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "proto-max-bulk-len", "2mb")
	awaitSetting("proto-max-bulk-len", "2097152")
	if _, err := established.Do(t.Context(), "SET", "k", large); err != nil {
		t.Errorf("after the limit was raised: %v", err)
	}
	harness.Await(t, 10*time.Second, "maxclients applies", func() error {
		for range 40 {
			connectWith(t, other.Addr, "")
		}
		if v, err := established.Do(t.Context(), "INFO", "clients"); !strings.Contains(v.Text, "connected_clients:40\r") {
			return fmt.Errorf("%s, %v", v.Text, err)
		}
		return nil
	})
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "timeout", "1")
	if !closesWithin(t, established, 30*time.Second) {
		t.Error("an idle client stays connected")
	}
}

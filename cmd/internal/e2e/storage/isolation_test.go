package storage

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// startBystander connects a client, and returns a check that it is still served on that connection.
func startBystander(t *testing.T, addr string) (served func(after string)) {
	t.Helper()
	conn := harness.Dial(t, addr, client.Options{})
	count := int64(0)
	return func(after string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		count++
		if v, err := conn.Do(ctx, "INCR", "bystander"); err != nil || v.Int != count {
			t.Fatalf("after %s: INCR gives %d, %v; want %d", after, v.Int, err, count)
		}
	}
}

// sendUnread connects and sends requests without reading. The server may close the connection meanwhile.
func sendUnread(t *testing.T, addr string, secure *tls.Config, first, repeated string, times int) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, err = io.WriteString(conn, first)
	for b := []byte(repeated); times > 0 && err == nil; times-- {
		_, err = conn.Write(b)
	}
	return conn
}

func TestClientsOverALimitDoNotHarmOthers(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--node.maxclients 8")
	c.AwaitHealthy()
	served := startBystander(t, c.Proxy())
	harness.MustDo(t, c.Proxy(), "SETRANGE", "large", "2000000", "x")
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0")
	for _, request := range []string{"GET large", "MULTI\r\nINCR n\r\nGET large\r\nEXEC", "WATCH k\r\nGET large"} {
		if got, err := io.ReadAll(sendUnread(t, c.Proxy(), nil, request+"\r\n", "", 0)); err != nil || len(got) > 100 {
			t.Errorf("%q: the client got %.80q, %v; want it closed", request, got, err)
		}
		served(request)
	}
	var reply string
	for range 10 {
		reply, _ = bufio.NewReader(sendUnread(t, c.Proxy(), nil, "SUBSCRIBE c\r\n", "", 0)).ReadString('\n')
	}
	if reply != "-ERR max number of clients reached\r\n" {
		t.Errorf("a subscriber too many got %q", reply)
	}
	for _, replica := range c.Replicas() {
		for range 8 {
			sendUnread(t, replica.Addr, nil, "PING\r\n", "", 0)
		}
	}
	history := func() string { return infoLine(t, c.Proxy(), "master_replid") }
	before := history()
	c.BeginSwitchover()
	harness.Await(t, time.Minute, "another master serves", func() error {
		if served("a switchover between full nodes"); history() == before {
			return errors.New("it is the same")
		}
		return nil
	})
}

// infoLine returns the value of a field of INFO.
func infoLine(t *testing.T, addr, field string) string {
	t.Helper()
	return resp.ParseInfo(harness.MustDo(t, addr, "INFO"))[field]
}

// startConfinedProxy starts a proxy that may use the given number of bytes, and returns its two addresses.
func startConfinedProxy(t *testing.T, bytes int64, master string) (plain, secure string) {
	t.Helper()
	port, tlsPort, cert := freeport.Port(t), freeport.Port(t), selfsigned.File(t, "proxy")
	cmd := exec.Command("sh", "-c", "echo $$ >"+harness.MemoryGroup(t, bytes)+` && exec "$@"`, "sh", harness.Program(), "proxy",
		"--master", master, "--event-loops", "2", "--port", strconv.Itoa(port), "--tls-port", strconv.Itoa(tlsPort),
		"--tls-cert-file", cert, "--tls-key-file", cert, "--tls-auth-clients", "no")
	harness.Spawn(t, cmd)
	harness.AwaitDo(t, time.Minute, harness.Local(port), "PING")
	return harness.Local(port), harness.Local(tlsPort)
}

// Each load asks for more memory than the proxy has.
func TestProxyClosesTheClientsThatTakeItsMemory(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	plain, secure := startConfinedProxy(t, 48<<20, startAfter(t, "true", "--save", "").addr)
	served := startBystander(t, plain)
	mb := strings.Repeat("x", 1<<20)
	request := func(args ...string) string { return string(resp.AppendCommand(nil, args...)) }
	harness.MustDo(t, plain, "SET", "k", mb)
	for range 50 { // each leaves an empty buffer in its dedicated node queue
		conn := sendUnread(t, plain, nil, "WATCH w\r\n", request("EXISTS", mb[:900_000]), 1)
		if _, err := io.ReadFull(conn, make([]byte, len("+OK\r\n:0\r\n"))); err != nil {
			t.Fatalf("a client that holds no memory: %v", err)
		}
	}
	for _, load := range []struct {
		name, first, repeated string
		times, clients        int
		tls                   bool
	}{
		{"unread replies", "", "GET k\r\n", 50, 1, false},
		{"unread replies with TLS", "", request("ECHO", mb), 50, 1, true},
		{"one huge reply", "MGET" + strings.Repeat(" k", 50) + "\r\n", "", 0, 1, false},
		{"a half-sent request", "CLIENT NO-EVICT on\r\n*1\r\n$200000000\r\n", mb, 50, 1, false},
		{"empty arguments", "*100000000\r\n", strings.Repeat("$0\r\n\r\n", 100_000), 50, 1, false},
		{"a transaction", "MULTI\r\n", request("SET", "k", mb), 50, 1, false},
		{"requests behind a blocking one", "BLPOP none 0\r\n", request("SET", "k", mb), 50, 1, false},
		{"a subscriber", "HELLO 3\r\nSUBSCRIBE c\r\n", request("PUBLISH", "c", mb), 50, 1, false},
		{"many medium clients", "*1\r\n$2000000\r\n", mb, 1, 50, false},
	} {
		before := infoLine(t, plain, "evicted_clients")
		for range load.clients {
			if load.tls {
				sendUnread(t, secure, &tls.Config{InsecureSkipVerify: true}, load.first, load.repeated, load.times)
			} else {
				sendUnread(t, plain, nil, load.first, load.repeated, load.times)
			}
		}
		harness.Await(t, time.Minute, "an eviction for "+load.name, func() error {
			if served(load.name); infoLine(t, plain, "evicted_clients") == before {
				return fmt.Errorf("evicted_clients is still %s", before)
			}
			return nil
		})
	}
}

package chaos

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

var allAbsences = flag.Bool("balancer.all", false, "play every absence of a machine, in every role, for 0.5 to 30 s")

const clientTimeout = 3 * time.Second // the least that load-balancer.md allows

// absence is a time in which a machine is frozen or cut off.
type absence struct {
	fault  fault
	master bool // the machine has the master
	length time.Duration
}

type fault string

const (
	frozen    fault = "frozen"    // all its processes; its kernel still takes requests
	cutOff    fault = "cut-off"   // from the group, but not from the clients
	unplugged fault = "unplugged" // from the clients too, once their requests are in its proxy
)

// absences returns the sample, or the whole table.
func absences(sample ...absence) (all []absence) {
	if !*allAbsences {
		return sample
	}
	for _, f := range []fault{frozen, cutOff, unplugged} {
		for _, master := range []bool{true, false} {
			for _, ms := range []time.Duration{500, 1000, 1500, 2500, 4000, 10_000, 30_000} {
				all = append(all, absence{f, master, ms * time.Millisecond})
			}
		}
	}
	return all
}

func (a absence) String() string {
	return fmt.Sprintf("%s %s for %v", map[bool]string{true: "master", false: "replica"}[a.master], a.fault, a.length)
}

// play lets a host be absent, and calls begun as soon as it is.
func (n *network) play(a absence, host int, begun func()) {
	s, state := &harness.Scenario{Cluster: n.Cluster}, n.State()
	defer s.Thaw()
	if a.fault == frozen {
		s.Freeze(state.Nodes[host-1], state.Sentinels[host-1], state.Proxies[host-1])
	} else {
		n.lan[host].CutFrom(n.lan[othersThan(host)[0]])
		n.lan[host].CutFrom(n.lan[othersThan(host)[1]])
		defer n.lan[host].Reconnect()
	}
	end := time.After(a.length)
	begun()
	if a.fault == unplugged {
		n.lan[host].Unplug()
		defer n.lan[host].PlugIn()
	}
	<-end
}

// No proxy has load-balanced. Clients give up their writes at an absent machine, and write again through the balancer.
// A client on that machine stays connected.
func TestReturningMachineUndoesNoWrite(t *testing.T) {
	for name, c := range map[string]struct {
		start  func(*network)
		sample []absence
	}{
		"HAProxy": {(*network).remoteHAProxy, []absence{{unplugged, true, 5 * time.Second}}},
		"NAT":     {(*network).nat, []absence{{frozen, false, 4 * time.Second}}},
	} {
		t.Run(name, func(t *testing.T) {
			onHosts(t, func(t *testing.T, lan lan) {
				n := startNetwork(t, lan)
				c.start(n)
				for _, a := range absences(c.sample...) {
					n.commuteThrough(a)
				}
			})
		})
	}
}

var balancerAddr = hostIP(spareHost) + ":6380"

func (n *network) remoteHAProxy() {
	testkit.RequireProgram(n.T, "haproxy")
	n.haproxyOn(n.lan[spareHost], hostIP(spareHost))
}

// nat spreads connections over the proxies without checking them, so only the clients' timeouts make them move.
func (n *network) nat() {
	testkit.RequireProgram(n.T, "nft")
	n.lan[spareHost].Shell(`cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 | tee conf/*/send_redirects
		nft 'add table ip nat
		add chain ip nat in { type nat hook prerouting priority -100; }
		add rule ip nat in tcp dport 6380 dnat to numgen inc mod 3 map { 0 : %s, 1 : %s, 2 : %s }
		add chain ip nat out { type nat hook postrouting priority 100; }
		add rule ip nat out masquerade'`, hostIP(1), hostIP(2), hostIP(3))
}

func (n *network) commuteThrough(a absence) {
	t, host := n.T, hostOf(n.Master())
	if !a.master {
		host = othersThan(host)[0]
	}
	proxy := hostIP(host) + ":6380"
	commuters := map[string]*client.Conn{} // by key
	for i := range 6 {
		key := fmt.Sprint(a, " ", i)
		testkit.Within(t, time.Minute, "a client has its name", func() error { // a proxy that lacks CPU time disconnects it
			commuters[key] = dialThrough(t, balancerAddr, proxy)
			_, err := commuters[key].Do(t.Context(), "CLIENT", "SETNAME", "commuter")
			return err
		})
	}
	local := n.dialFrom(n.lan[host], proxy)

	var moving sync.WaitGroup
	n.play(a, host, func() {
		for key, conn := range commuters {
			conn.Send("SET", key, "old")
			harness.Must(t, conn.Flush(t.Context()))
			moving.Go(func() { writeAgain(t, conn, key) })
		}
	})
	moving.Wait()
	n.AwaitHealthy()
	testkit.Within(t, 2*time.Minute, "the proxy has no old request left", func() error {
		v, err := local.Do(t.Context(), "CLIENT", "LIST")
		if local.Broken() != nil {
			t.Fatalf("%v: the client on that machine was disconnected: %v", a, err)
		}
		if strings.Contains(v.Text, " name=commuter ") {
			return errors.New(v.Text)
		}
		return err
	})
	for key := range commuters {
		if got := harness.MustDo(t, n.Master().Addr, "GET", key); got != "new" {
			t.Errorf("the key %q is %q", key, got)
		}
	}
	t.Log(a)
}

// writeAgain waits for the reply to an old write for as long as a client would, and then writes on another connection.
func writeAgain(t *testing.T, old *client.Conn, key string) {
	timeout := time.AfterFunc(clientTimeout, func() { old.Close() })
	_, _ = old.Receive(t.Context()) // the client continues whatever the result
	timeout.Stop()
	old.Close()
	c := &persistentClient{t: t, addr: balancerAddr}
	c.do("SET", key, "new")
	c.conn.Close()
}

// dialFrom connects a client on a host to a proxy, and waits until it is served.
func (n *network) dialFrom(host *harness.Host, proxy string) *client.Conn {
	var conn net.Conn
	var err error
	host.Inside(func() { conn, err = net.DialTimeout("tcp", proxy, testkit.Timeout) })
	harness.Must(n.T, err)
	n.T.Cleanup(func() { conn.Close() })
	c := client.New(conn, client.Options{Timeout: time.Minute})
	_, err = c.Do(n.T.Context(), "PING")
	harness.Must(n.T, err)
	return c
}

// A group's only proxy keeps its remote clients. It protects the same clients as soon as the group has a second proxy.
func TestOnlyProxyKeepsItsClients(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		n := startNetwork(t, lan)
		for _, p := range n.State().Proxies[1:] {
			n.Kill(p)
		}
		var remote *client.Conn
		outlasts := func(a absence) error {
			n.play(a, 1, func() {})
			_, err := remote.Do(t.Context(), "CLIENT", "ID")
			return err
		}
		pause := absence{fault: frozen, length: 1300 * time.Millisecond}
		testkit.Within(t, time.Minute, "the proxy learns that it is the only one", func() error {
			_, _ = harness.Do(t, time.Minute, n.Leader().Addr, "SENTINEL", "RESET", up.Group) // a failure is repeated
			remote = harness.Dial(t, hostIP(1)+":6380", client.Options{Timeout: time.Minute})
			return outlasts(pause)
		})
		for _, a := range absences(absence{cutOff, true, 2 * time.Second}) {
			if !a.master { // the only proxy stays on its machine, whatever role that has
				continue
			}
			if err := outlasts(a); err != nil {
				t.Fatalf("%s for %v: %v", a.fault, a.length, err)
			}
		}

		n.run(2, "p", "6380", "proxy", "--sentinels", hostIP(1)+":16379 "+hostIP(2)+":16379", "--group", up.Group)
		testkit.Eventually(t, "the client is protected", func() bool { return outlasts(pause) != nil })
	})
}

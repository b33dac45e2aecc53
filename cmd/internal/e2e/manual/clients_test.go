package manual

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

var recipesOutage = flag.Duration("recipes.outage", time.Second, "length of each outage in TestClientRecipes; 45s outlasts the libraries' own retries")

// The programs of clients.md run side by side, and are never restarted.
func TestClientRecipes(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		for _, r := range recipes {
			r.require(t)
		}
		testkit.RequireProgram(t, "nft")
		s.startWithFloatingAddress()
		host := s.newMachine(9)
		// A machine has its own /etc, and Node's import statement ignores NODE_PATH.
		s.script(`cp -a /etc/alternatives /etc/php "$1/etc"; ln -s /usr/share/nodejs "$1/home/node_modules"`, host.dir)
		host.run("echo 10 >/proc/sys/net/ipv4/tcp_keepalive_time") // as the page advises for PHP
		for _, r := range recipes {
			r.install(host)
		}
		s.machines[1].await("holdfast status", "whole: yes", heldBy)
		s.do(docpage.Procedure(t, "connect.md", "Password and certificate"))

		var apps []application
		for _, r := range recipes {
			apps = append(apps, application{r, r.start(host, "client"), r.start(host, "worker"), r.start(host, "subscriber")})
		}
		exercise(s.machines[1], apps, "started")

		// Retries would hide a timeout that ends a healthy wait, so compare the connections.
		const listConnections = `ss -Htn state established | grep -o '10\.0\.0\.9:[0-9]*' | sort`
		before := host.run(listConnections)
		harness.Sleep(5500) // longer than the read timeout, and than a worker's wait
		exercise(s.machines[1], apps, "after idling")
		if host.run(listConnections) != before {
			t.Error("an idle program has reconnected")
		}

		// The supervisor is paused, so that the node cannot return before another has replaced it.
		master := s.master()
		master.run("kill -STOP $(</run/holdfast.pid); kill -KILL " + master.info("6379", "process_id"))
		exercise(s.machines[1], apps, "after the master's death")
		master.run("kill -CONT $(</run/holdfast.pid)")
		master.await("holdfast cli -p 6379 role", "slave")

		for _, outage := range outages {
			s.whole()
			s.each(outage.begin)
			time.Sleep(*recipesOutage)
			s.each(outage.end)
			s.machines[1].await("holdfast status", "whole: yes", heldBy)
			exercise(s.machines[1], apps, "after "+outage.name)
		}

		holder := s.holder()
		holder.lose()
		exercise(s.machines[holder.number%3+1], apps, "after the holder's loss")
	})
}

// outages has the commands with which each machine begins and ends an outage.
var outages = []struct{ name, begin, end string }{
	{"a time without nodes", "kill -STOP $(</run/holdfast.pid); kill -KILL $(holdfast cli -p 6379 info | sed -n 's/^process_id:\\([0-9]*\\).*/\\1/p')", "kill -CONT $(</run/holdfast.pid)"},
	{"a stop of all machines", "systemctl stop holdfast", "systemctl start holdfast"},
	{"resets during the login", resetLogins, "nft delete table ip logins"},
	// An outage that begins just after a login also answers these commands with an error, but only after hold-timeout.
	{"error replies", "holdfast cli acl setuser app -subscribe -blpop; holdfast cli client kill user app", "holdfast cli acl setuser app +subscribe +blpop"},
}

// resetLogins lets the applications begin a TLS handshake, and resets the connection at their next record (type 20 or 23).
// A library then waits for the reply to AUTH, as when it has reconnected to a machine that stops too. The machine with
// the floating address waits for its first reset.
const resetLogins = `nft 'table ip logins { chain input { type filter hook input priority 0;
	ip saddr 10.0.0.9 tcp dport 6381 @ih,0,8 { 20, 23 } counter reject with tcp reset; }; }'
	holdfast cli client kill user app
	[[ ! $(ip address show to 10.0.0.100) ]] ||
		timeout 60 sh -c 'until nft list table ip logins | grep "packets [1-9]"; do sleep 0.1; done'`

// startWithFloatingAddress starts three machines with TLS and the address. The manual's procedure would restart each.
func (s *site) startWithFloatingAddress() {
	s.t.Helper()
	for _, number := range s.members {
		s.newMachine(number)
	}
	s.machines[1].write("/etc/holdfast/holdfast.toml", `peers = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
password-file = "/etc/holdfast/password"
tls-group-ca = "/etc/holdfast/group-ca.pem"
floating-address = "10.0.0.100"
`)
	s.machines[1].run(`cd /etc/holdfast; holdfast ca create group-ca.pem; (umask 077; echo SECRET >password)
		for host in 10.0.0.2 10.0.0.3; do scp -p /etc/holdfast/* $host:/etc/holdfast; done`)
	s.each(dropIn + "; chown -R holdfast:holdfast /etc/holdfast; systemctl start holdfast")
}

const (
	dropIn = "install -D -m 644 -t /etc/systemd/system/holdfast.service.d $UNITS/floating-address.conf"
	heldBy = "floating address: 10.0.0.100, held by"
)

// holder waits until the group is whole, and returns the machine that has the floating address.
func (s *site) holder() *machine {
	s.t.Helper()
	var holder string
	harness.Await(s.t, 20*time.Second, "a machine holds the floating address", func() error {
		status := s.whole()
		_, holder, _ = strings.Cut(status, heldBy)
		return harness.CheckText(status, heldBy)
	})
	return s.machineIn(holder)
}

// application is the three running programs of a recipe.
type application struct {
	recipe
	client, worker, subscriber *program
}

// exercise checks, through the proxy of m, that each client writes text, and that each worker and subscriber receives it.
// The clients write at once, so that their requests meet a fault that has just begun.
func exercise(m *machine, apps []application, text string) {
	t, ctx, began := m.t, m.t.Context(), time.Now()
	t.Helper()
	for _, app := range apps {
		app.client.set(text)
	}
	// This use of go-redis also makes go test download it for the Go recipe, which is built without a network.
	proxy := redis.NewClient(&redis.Options{Addr: m.ip + ":6380", Username: "app", Password: "APP_PASSWORD", ReadTimeout: 30 * time.Second})
	defer proxy.Close()
	for _, app := range apps {
		app.client.await(text)
		if got, err := proxy.Get(ctx, app.key()).Result(); got != text {
			t.Fatalf("%s is %q (%v), want %q", app.key(), got, err, text)
		}
		if err := proxy.RPush(ctx, app.queue(), text).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, app := range apps {
		app.worker.await(text)
		// A subscriber misses messages while it connects.
		harness.Await(t, programWait, app.subscriber.name+" handles "+text, func() error {
			missing := app.subscriber.handled(text)
			if missing != nil {
				if err := proxy.Publish(ctx, "news", text).Err(); err != nil {
					return err
				}
				harness.Sleep(50) // each message wakes all subscribers
			}
			return missing
		})
	}
	t.Logf("%s: all programs work within %v", text, time.Since(began).Round(time.Millisecond))
}

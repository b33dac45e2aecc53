package manual

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

func TestGettingStarted(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		m, steps := s.newMachine(1), docpage.Procedure(t, "start.md", "One machine")
		said := m.start(steps[0].Type()).Out
		harness.Await(t, 20*time.Second, "the group is ready", func() error { return harness.CheckText(said.String(), "ready") })
		out := m.run("renice -n 10 $$ >/dev/null\n" + steps[1].Type()) // the drill's load would starve the other tests
		if wants(t, out, "OK\n", "whole: yes"); !strings.HasSuffix(out, "\nhahahahah\n") {
			t.Error("the key is lost")
		}
		m.await("holdfast cli -p 26379 info sentinel", "cause=down")
	})
}

func TestWithoutSystemd(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		serve := docpage.Procedure(t, "deploy.md", "Without systemd")[0]
		for _, number := range serve.Machines(s.members...) {
			m := s.newMachine(number)
			m.write("password", "SECRET\n")
			m.foreground(serve)
		}
		s.machines[1].await("ls data/node", "appendonlydir") // the tools find the group through ./data
		wants(t, s.whole(), "whole: yes")
		s.machines[2].expect("OK", "set abc hahahahah")
		s.machines[3].expect("hahahahah", "get abc")
	})
}

// startStore starts the S3 server that stands in for s3.example.com.
func (s *site) startStore() {
	const addr = gateway + ":9000"
	store := testkit.StartS3(s.t, "--port", addr)
	s.values = append(s.values, "https://s3.example.com", "http://"+addr, "=KEY_ID", "="+store.AccessKey, "=SECRET_KEY", "="+store.SecretKey)
}

// deploy sets up a group on three new machines, with TLS and a backup. It has the key abc.
func (s *site) deploy() (a, b, c *machine) {
	s.t.Helper()
	a, b, c = s.newMachine(1), s.newMachine(2), s.newMachine(3)
	s.do(docpage.Procedure(s.t, "deploy.md", "Three machines"))
	wants(s.t, s.do(docpage.Procedure(s.t, "deploy.md", "Start the group")), "whole: yes", "\nOK\n")
	a.await("holdfast status", "backup: ok")
	c.expect("hahahahah", "get abc")
	return a, b, c
}

func (m *machine) password() string { return strings.TrimSpace(m.run("cat /etc/holdfast/password")) }

// An application connects in three ways, and continues when a machine dies. That machine is replaced, and then the group
// moves from it to a fourth.
func TestApplicationAndMachines(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		testkit.RequireProgram(t, "haproxy")
		pythonRecipe.require(t)
		s.startStore()
		_, b, _ := s.deploy()
		s.do(docpage.Procedure(t, "connect.md", "The floating address").With("/usr/share/holdfast/systemd", "$UNITS"))
		app := s.newMachine(9)
		wants(t, s.do(docpage.Procedure(t, "connect.md", "Password and certificate")), "PONG")
		b.await("holdfast cli --user app -a APP_PASSWORD config get maxmemory", "NOPERM")
		b.refuses("holdfast cli --user app -a APP_PASSWORD flushall", "NOPERM")

		s.do(docpage.Procedure(t, "connect.md", "On the application host"))
		const local = "-h 127.0.0.1 -p 6380 --user app -a APP_PASSWORD "
		app.await("holdfast cli "+local+"get abc", "hahahahah")

		lost := loseHolder(app)
		app.await("holdfast cli "+local+"get "+pythonRecipe.key(), "written")
		app.run("systemctl reload holdfast-proxy")

		other := s.machines[lost.number%3+1]
		successor := s.newMachine(lost.number)
		successor.run(dropIn)
		wants(t, s.do(docpage.Procedure(t, "maintenance.md", "Replace a machine").With("10.0.0.3", lost.ip, "10.0.0.1", other.ip)), "whole: yes")
		successor.expect("written", "-p 6379 get "+pythonRecipe.key())

		s.machines[1].await("holdfast token list", "10.0.0.9")
		wants(t, s.do(docpage.Procedure(t, "security.md", "Tokens")), "revoked web-1")
		app.await("systemctl is-active holdfast-proxy || echo stopped", "stopped")

		added := s.newMachine(4)
		added.run(dropIn)
		wants(t, s.do(docpage.Procedure(t, "maintenance.md", "Add a machine")), "10.0.0.4:6379", "whole: yes")
		added.expect("written", "-p 6379 get "+pythonRecipe.key())

		s.do(docpage.Procedure(t, "maintenance.md", "Remove a machine"))
		s.machines[3].await("systemctl is-active holdfast || echo stopped", "stopped")
		s.members = []int{1, 2, 4}
		s.each("systemctl reload holdfast")
		if status := s.whole(); strings.Contains(status, "\n10.0.0.3:") {
			t.Errorf("the status still lists the removed machine:\n%s", status)
		}
		added.expect("hahahahah", "get abc")
		added.await("holdfast status", "upgrade: complete (all 9 components") // without the proxies of the lost hosts

		s.do(docpage.Procedure(t, "load-balancer.md", "Prepare the machines"))
		added.await("holdfast cli get abc", "hahahahah")
		requireCertificates(app)
	})
}

// requireCertificates turns on tls-auth-clients behind the HAProxy of loseHolder.
func requireCertificates(app *machine) {
	t, s := app.t, app.site
	app.run(": >haproxy.log")
	s.each(`sed -i '1i tls-auth-clients = "yes"' /etc/holdfast/holdfast.toml; systemctl reload holdfast`)
	app.await("cat haproxy.log", "has no server available")
	s.do(docpage.Procedure(t, "load-balancer.md", "HAProxy and client certificates"))
	app.run(": >haproxy.log; kill -USR2 $(cat haproxy.pid)")
	app.await("cat haproxy.log", "holdfast/m1 succeeded", "holdfast/m2 succeeded")
	s.machines[1].run("holdfast ca issue /etc/holdfast/group-ca.pem shop; scp -p shop.crt shop.key 10.0.0.9:/etc/holdfast")
	app.await(throughBalancer+"--cert /etc/holdfast/shop.crt --key /etc/holdfast/shop.key get abc", "hahahahah")
	harness.AwaitSlowly(t, 20*time.Second, "a client without a certificate learns why it is refused", func() error {
		out, err := app.try(throughBalancer + "get abc")
		if err == nil {
			t.Fatalf("HAProxy lends its own certificate: %s", out)
		}
		return harness.CheckText(out, "certificate") // on a busy machine, HAProxy may close the connection first
	})
}

const throughBalancer = "holdfast cli -h 127.0.0.1 -p 6381 --tls --cacert ca.crt --user app -a APP_PASSWORD "

// loseHolder runs the manual's HAProxy and its Python client, and kills the machine that has the floating address.
func loseHolder(app *machine) (lost *machine) {
	t := app.t
	app.write("haproxy.cfg", "defaults\n    option log-health-checks\n"+docpage.Section(t, "load-balancer.md", "HAProxy")[0].Text)
	app.run("install -D haproxy.cfg /etc/haproxy/haproxy.cfg")
	app.start("echo $$ >haproxy.pid; exec haproxy -W -db -f /etc/haproxy/haproxy.cfg >>haproxy.log 2>&1")
	app.await(throughBalancer+"ping", "PONG")

	pythonRecipe.install(app)
	client := pythonRecipe.start(app, "client")
	client.set("connected")
	client.await("connected")
	lost = app.site.holder()
	lost.lose()
	client.set("written")
	client.await("written")
	app.await(throughBalancer+"get "+pythonRecipe.key(), "written")
	return lost
}

func TestRoutineChanges(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		a, b, c := s.deploy()

		a.expect("OK", "acl setuser app on '>APP_PASSWORD' allkeys +get")

		s.do(docpage.Procedure(t, "tls.md", "Require TLS"))
		b.refuses("holdfast cli -h 127.0.0.1 -p 6380 ping", "refused")

		old := a.password()
		change := docpage.Procedure(t, "security.md", "Change the password").With("SECRET", old)
		for i := range change {
			s.do(change[i : i+1])
			if b.expect("PONG", "-a NEW ping"); i < len(change)-1 {
				b.expect("PONG", "-a "+old+" ping")
			}
		}
		for _, port := range []string{"6379", "6381", "26379"} {
			b.refuses("holdfast cli -p "+port+" -a "+old+" ping", "WRONGPASS")
		}

		first := s.master()
		s.do(docpage.Procedure(t, "maintenance.md", "Switch the master"))
		first.await("holdfast cli -p 6379 role", "slave")
		s.whole()
		wants(t, s.do(docpage.Procedure(t, "operations.md", "Check the status")), "whole: yes", "from="+first.ip, "OK 3 usable")

		node := a.info("6379", "run_id")
		a.run(`sed -i '1i loglevel = "verbose"' /etc/holdfast/holdfast.toml`)
		s.do(docpage.Procedure(t, "maintenance.md", "Reload"))
		if a.expect("loglevel verbose", "-p 6379 config get loglevel"); a.info("6379", "run_id") != node {
			t.Error("the reload has restarted the node")
		}

		s.do(docpage.Procedure(t, "maintenance.md", "Change settings"))
		before := s.nodeIDs()
		s.do(docpage.Procedure(t, "maintenance.md", "Restart"))
		if slices.ContainsFunc(s.nodeIDs(), func(id string) bool { return slices.Contains(before, id) }) {
			t.Error("a node has not restarted")
		}
		c.expect("maxmemory-policy allkeys-lru", "-p 6379 config get maxmemory-policy")
		wants(t, c.run("holdfast cli -p 26379 sentinel master mymaster"), "write-acks-policy\nstrict")
		c.expect("hahahahah", "--user app -a APP_PASSWORD get abc")

		wants(t, s.do(docpage.Procedure(t, "operations.md", "After an incident")), "SENTINEL FAILOVER was called",
			"10.0.0.2: restarted", "app: created", "loglevel set to verbose", "write-acks-policy set to strict", "password changed", "wrote holdfast-report-")
		a.run("tar -xOf holdfast-report-* >report; grep -q used_memory report; if grep -F -e '" + old + "' -e APP_PASSWORD -e PRIVATE report; then false; fi")
	})
}

func (s *site) nodeIDs() (ids []string) {
	for _, number := range s.members {
		ids = append(ids, s.machines[number].info("6379", "run_id"))
	}
	return ids
}

package operations

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// withOwnCertificates is like withRequirepass, and adds the lines of "Your own certificates" in docs/tls.md.
func withOwnCertificates(name, text string) string {
	lines := "tls-replication = true\ntls-cert-file = \"/etc/holdfast/tls/cert.pem\"\n" +
		"tls-key-file = \"/etc/holdfast/tls/key.pem\"\ntls-ca-cert-file = \"/etc/holdfast/tls/ca.pem\"\n"
	if path.Base(name) != "proxy.toml" {
		lines += "port = 0\ntls-" // the file begins with its port
	}
	return lines + withRequirepass(name, text)
}

// installCertificate gives the first three machines the files of "Your own certificates" in docs/tls.md.
func (s *site) installCertificate() {
	s.t.Helper()
	certificate, err := os.ReadFile(selfsigned.File(s.t, "group"))
	harness.Must(s.t, err)
	for m := 1; m <= 3; m++ {
		for _, name := range []string{"cert", "key", "ca"} {
			s.write(m, "/etc/holdfast/tls/"+name+".pem", string(certificate))
		}
	}
}

// awaitClosedRaftPorts waits until no sentinel makes an exception for another.
func (s *site) awaitClosedRaftPorts() {
	s.t.Helper()
	harness.Await(s.t, 20*time.Second, "all sentinels have shown their protection", func() error {
		if said := s.whole(); strings.Contains(said, "has not shown") {
			return errors.New(said)
		}
		return nil
	})
	for m := 1; m <= 3; m++ {
		if raftGreets(s.t, s.here(m, "127.0.0.1:27379")) {
			s.t.Errorf("the raft port of machine %d is open", m)
		}
	}
}

// Separate units of the previous release with Redis's passwords and TLS are upgraded under load, go back, and are
// upgraded again. No write is lost, and no client sees an error. While a sentinel is down, the other two commit.
func TestUpgradeWithRequirepassAndTLS(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	s := newSite(t)
	s.files = withOwnCertificates
	s.installCertificate()
	s.begin(released)
	s.quorum = newQuorumCheck(s, "SECRET")

	move := func(steps docpage.Blocks, program string, machines ...int) {
		for _, m := range machines {
			s.upgrade(m, program)
			s.do(steps, m)
		}
	}
	units := docpage.Procedure(t, "upgrade.md", "Separate units")
	s.withoutErrorsAtProxies(func() {
		move(units, harness.Program(), 1, 2)
		wants(t, s.whole(), "sentinel s3 has not shown the same secret and TLS")
		move(units, harness.Program(), 3)
		s.awaitClosedRaftPorts()

		move(units, released, 1, 2, 3)

		// The first to have gone back knows the others only as protected.
		move(docpage.Blocks{docpage.Commands("systemctl restart holdfast-sentinel")}, harness.Program(), 1, 2, 3)
		s.awaitClosedRaftPorts()
	})
}

// A new group with requirepass gets users for its sentinels, and turns a group CA on and off, as the manual says.
func TestManualForProtectedSentinels(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.files = withRequirepass
	s.begin(harness.Program())
	s.awaitClosedRaftPorts()
	s.quorum = newQuorumCheck(s, "SECRET")
	each := func(commands string) {
		for m := 1; m <= 3; m++ {
			s.shell(m, s.here(m, commands))
			harness.Must(t, s.quorum.commit())
		}
	}

	each("holdfast cli -p 26379 acl setuser holdfast on '>PEER' +@holdfast +ping +info '+sentinel|raft'")
	each("holdfast cli -p 26379 sentinel config set sentinel-user holdfast sentinel-pass PEER\nholdfast cli -p 26379 sentinel flushconfig")
	s.awaitClosedRaftPorts()

	s.shell(1, "holdfast ca create ../group-ca.pem")
	const restart = "for unit in node sentinel; do systemctl restart holdfast-$unit; holdfast status --wait 1m; done"
	const reload = "systemctl reload holdfast-node holdfast-sentinel holdfast-proxy"
	each(`sed -i -e '1i tls-group-ca = "` + s.dir + `/group-ca.pem"' -e '1i tls-group-optional = true' /etc/holdfast/*.toml` +
		"\nsystemctl reload holdfast-proxy\n" + restart)
	each("sed -i /^tls-group-optional/d /etc/holdfast/*.toml\n" + reload)
	s.awaitClosedRaftPorts()
	each("sed -i '1i tls-group-optional = true' /etc/holdfast/*.toml\n" + reload)
	each("sed -i /^tls-group-/d /etc/holdfast/*.toml\nsystemctl reload holdfast-proxy\n" + restart)
	s.awaitClosedRaftPorts()
}

// returnToRequirepass takes the steps of "Return to requirepass" in docs/migration.md. Only the given machines run.
func (s *site) returnToRequirepass(running ...int) {
	s.t.Helper()
	reload := docpage.Commands("# on each machine\nsystemctl reload holdfast-node holdfast-sentinel holdfast-proxy")
	s.shell(1, s.here(1, "holdfast cli config set requirepass "+s.password))
	s.do(docpage.Blocks{
		{Language: "toml", Text: fmt.Sprintf("# /etc/holdfast/sentinel.toml\nrequirepass = %q\n", s.password)},
		{Language: "toml", Text: "# /etc/holdfast/*.toml\npassword-optional = true\n"}, reload,
	}, running...)
	for m := 1; m <= 3; m++ {
		for _, component := range []string{"node", "sentinel", "proxy"} {
			name := "/etc/holdfast/" + component + ".toml"
			text, err := os.ReadFile(s.root(m) + name)
			harness.Must(s.t, err)
			lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(line string) bool {
				return strings.HasPrefix(line, "password") || strings.HasPrefix(line, "requirepass")
			})
			s.write(m, name, strings.ReplaceAll(withRequirepass(name, strings.Join(lines, "")), `"SECRET"`, fmt.Sprintf("%q", s.password)))
		}
	}
	s.do(docpage.Blocks{reload}, running...)
}

package manual

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// localProxy is the flags for the proxy on the machine that runs the command.
const localProxy = "-h 127.0.0.1 -p 6380 -a SECRET "

// A group with a proxy on an application's host is upgraded, gets a backup and TLS, and goes back.
func TestUpgrade(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		released := harness.PreviousRelease(t)
		s.startRelease(released)
		s.upgradeAndUseFeatures()
		s.goBackTo(released)
		s.wantDataAtPreviousRelease()
	})
}

// startRelease starts a group, and a proxy on the application's host 10.0.0.9.
func (s *site) startRelease(released string) {
	s.installProgram(released)
	s.startStore()
	_, _, _, app := s.newMachine(1), s.newMachine(2), s.newMachine(3), s.newMachine(9)
	s.each(`printf '%s\n' 'peers = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]' 'password = "SECRET"' >/etc/holdfast/holdfast.toml
			systemctl enable --now holdfast`)
	app.write("/etc/holdfast/proxy.toml", `sentinels = ["10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379"]
			group = "mymaster"
			password = "SECRET"
`)
	app.run("systemctl enable --now holdfast-proxy")
	app.await("holdfast cli "+localProxy+"set abc hahahahah", "OK")
	s.whole()
}

// upgradeAndUseFeatures upgrades the machines, and then the application's proxy.
func (s *site) upgradeAndUseFeatures() {
	t, c, app := s.t, s.machines[3], s.machines[9]
	s.installProgram(harness.Program())
	wants(t, s.whole(), "upgrade: incomplete")
	s.do(docpage.Procedure(t, "upgrade.md", "Upgrade"))
	c.await("holdfast status", "upgrade: incomplete ("+harness.PreviousVersion+": proxy ")
	app.run("systemctl reload holdfast-proxy")
	c.await("holdfast status", "upgrade: complete (all 10 components")

	// One round of restarts turns on both TLS and the backup, which saves time. Package tls restarts for TLS alone.
	turnOn := docpage.Procedure(t, "tls.md", "Turn TLS on").With("systemctl restart holdfast\n", "")
	s.do(turnOn[:3])
	s.do(docpage.Procedure(t, "backup.md", "Turn it on"))
	app.await("holdfast cli -h 10.0.0.1 -p 6379 ping", "TLS")
	app.expect("1", localProxy+"incr steps")
	s.do(turnOn[3:])
	app.expect("2", localProxy+"incr steps")
	c.await("holdfast status", "backup: ok")
	c.expect("OK", "config set backup-retention 30d")
	c.expect("OK", "config rewrite")

	s.do(docpage.Procedure(t, "tls.md", "Turn TLS off"))
	app.expect("3", localProxy+"incr steps")
}

func (s *site) goBackTo(previous string) {
	s.installProgram(previous)
	s.do(docpage.Procedure(s.t, "upgrade.md", "Go back"))
	s.machines[3].await("holdfast status", "upgrade: complete (all 10 components run "+harness.PreviousVersion+")", "backup: ok")
}

// wantDataAtPreviousRelease checks that the nodes run that release, and that every proxy shows all writes.
func (s *site) wantDataAtPreviousRelease() {
	for _, m := range s.machines {
		m.expect("hahahahah 3", localProxy+"mget abc steps")
	}
	s.each("holdfast cli -a SECRET -p 6379 info server | grep holdfast_version:" + harness.PreviousVersion)
}

package manual

import (
	"slices"
	"testing"

	"holdfast/cmd/internal/docpage"
	"holdfast/cmd/internal/e2e/harness"
)

// A group with a proxy on an application's host is upgraded, gets a backup and TLS, and goes back one version
// at a time.
func TestUpgrade(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		released, later := harness.NewestWithout(t, harness.Backup), harness.ReleasesWith(t, harness.Backup)
		s.installProgram(released)
		s.startStore()
		_, _, c, app := s.newMachine(1), s.newMachine(2), s.newMachine(3), s.newMachine(9)
		s.each(`printf '%s\n' 'peers = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]' 'password = "SECRET"' >/etc/holdfast/holdfast.toml
			systemctl enable --now holdfast`)
		app.write("/etc/holdfast/proxy.toml", `sentinels = ["10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379"]
			group = "mymaster"
			password = "SECRET"
`)
		app.run("systemctl enable --now holdfast-proxy")
		const endpoint = "-h 127.0.0.1 -p 6380 -a SECRET "
		app.await("holdfast cli "+endpoint+"set abc hahahahah", "OK")
		s.whole()

		s.installProgram(harness.Program())
		wants(t, s.whole(), "upgrade: incomplete")
		s.do(docpage.Procedure(t, "upgrade.md", "Upgrade"))
		c.await("holdfast status", "upgrade: incomplete (0.1.0: proxy on 10.0.0.9;")
		app.run(`echo 'consistency = "fresh"' >>/etc/holdfast/proxy.toml; systemctl reload holdfast-proxy`)
		c.await("holdfast status", "upgrade: complete (all 10 components")

		// One round of restarts turns on both TLS and the backup, which saves time. Package tls restarts for TLS alone.
		turnOn := docpage.Procedure(t, "security.md", "Turn TLS on").With("systemctl restart holdfast\n", "")
		s.do(turnOn[:3])
		s.do(docpage.Procedure(t, "backup.md", "Turn it on"))
		app.await("holdfast cli -h 10.0.0.1 -p 6379 ping", "TLS")
		app.expect("1", endpoint+"incr steps")
		s.do(turnOn[3:])
		app.expect("2", endpoint+"incr steps")
		c.await("holdfast status", "backup: ok")
		c.expect("OK", "config set backup-retention 30d")
		c.expect("OK", "config rewrite")

		s.do(docpage.Procedure(t, "security.md", "Turn TLS off"))
		app.expect("3", endpoint+"incr steps")

		for _, previous := range slices.Backward(later) {
			s.installProgram(previous)
			s.do(docpage.Procedure(t, "upgrade.md", "Go back"))
			c.await("holdfast status", "upgrade: complete (all 10 components run "+harness.VersionOf(t, previous)+")", "backup: ok")
		}

		s.installProgram(released)
		s.do(docpage.Procedure(t, "upgrade.md", "Go back to 0.1.0"))
		for _, m := range s.machines {
			m.expect("hahahahah 3", endpoint+"mget abc steps")
		}
		s.each("holdfast cli -a SECRET -p 6379 info server | grep holdfast_version:0.1.0")
	})
}

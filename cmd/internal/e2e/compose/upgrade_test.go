package compose

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// releasedCommit is the commit of harness.PreviousVersion.
const releasedCommit = "2491d3a1"

// A project of the previous release, with a scaled replica, is upgraded under writes. Its clients know both proxies,
// because that release has no common name.
func (e *engine) testUpgrade(t *testing.T) {
	p := e.newProject(t)
	image := p.useOwnImage()
	p.env = append(p.env, "HOLDFAST_PASSWORD="+password, "HOLDFAST_ADDRESS=127.0.0.1:")
	p.write("Dockerfile", "FROM scratch\nCOPY holdfast /\nCOPY --chown=10001:10001 data /data\nUSER 10001:10001\nWORKDIR /data\n")
	p.must("mkdir data; cp " + harness.PreviousRelease(t) + " holdfast; docker build -t " + image + " -t " + image + ":old .; rm -r data holdfast")
	released := p.isolated(harness.MustRun(t, "git", "-C", harness.Repository(t), "show", releasedCommit+":compose.yaml"))
	p.write("compose.yaml", released)
	p.must("docker compose up --detach --no-build --scale more-nodes=1")
	harness.Must(t, harness.CheckText(p.awaitWhole(), harness.PreviousVersion))
	p.tool("cli set abc hello")

	app := p.newApplication("proxy1", "proxy2")
	app.login.Password = password
	c := app.connect()
	p.follow(docpage.Section(t, "containers.md", "Remove a replica").With("node4", "-v more-nodes"))
	p.clone(".")
	p.follow(docpage.Procedure(t, "containers.md", "Upgrade"))
	c.finish("the upgrade", longestGap)

	p.tool("version", imageCommit)
	p.tool("compare")
	p.tool("cli -h holdfast get abc", "hello")

	if *all {
		c = app.connect()
		p.write("compose.yaml", released)
		p.must("docker tag " + image + " " + image + ":new; docker tag " + image + ":old " + image + "; conf/compose/roll; docker rmi " + image + ":new")
		c.finish("going back", longestGap)
		p.tool("version", harness.PreviousVersion)
	}
}

package compose

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/testonly/docpage"
)

const password = "a-long-random-password"

func (e *engine) testFirstUp(t *testing.T) {
	p := e.newClone(t)
	harness.Must(t, harness.CheckText(p.follow(docpage.Procedure(t, "containers.md", "Start")), "hello"))
	p.tool("version", "(commit "+imageCommit+", ")
	p.must("docker compose logs sentinel1 sentinel2 sentinel3", "+switch-master mymaster node1 6379")
	for _, proxy := range []string{"proxy1", "proxy2"} {
		if at := p.inspect(proxy, "{{range .HostConfig.PortBindings}}{{range .}}{{.HostIp}} {{end}}{{end}}"); at != "127.0.0.1 127.0.0.1" {
			t.Errorf("%s is published at %q", proxy, at)
		}
	}
}

// One group goes through the page's routine work.
func (e *engine) testPage(t *testing.T) {
	p := e.newClone(t)
	p.must("docker compose up --detach")
	p.awaitWhole()
	p.tool("cli set abc hello")
	p.follow(docpage.Procedure(t, "containers.md", "Add a replica"))
	app := p.newApplication("holdfast")

	c := app.connect()
	p.follow(docpage.Procedure(t, "containers.md", "Settings"))
	c.finish("new settings", longestGap)
	p.tool("cli config get maxmemory", "1073741824")
	p.tool("cli --user app --pass app-password get abc", "hello")
	p.tool("cli --user reader --pass reader-password get abc", "hello")
	p.wantNoNotice("node4:6379")
	p.wantRollRefused("HOLDFAST_PROXY_FLAGS='--no-such-flag 1'", "no-such-flag")
	p.wantRollRefused("HOLDFAST_ADDRESS=0.0.0.0:", "without a password")

	p.follow(docpage.Procedure(t, "containers.md", "Routine work"))
	p.follow(docpage.Procedure(t, "containers.md", "Metrics").With("127.0.0.1", p.ip("proxy1")))
	for service, port := range map[string]string{"node4": "9131", "sentinel3": "9141", "proxy2": "9121"} {
		harness.Must(t, harness.CheckText(harness.MustGet(t, "http://"+p.ip(service)+":"+port+"/metrics"), "holdfast_"))
	}
	p.follow(docpage.Procedure(t, "containers.md", "Backup and restore").With(
		"> backup.rdb\n", "> backup.rdb\ndocker compose exec proxy1 /holdfast cli del abc\n",
		"now -h holdfast\n", "now -h holdfast\ndocker compose exec proxy1 /holdfast cli flushall\ndocker compose exec node1 /holdfast backup now -h holdfast\n",
		"holdfast --replace\n", "holdfast --replace --to last-flush\n",
	))
	p.tool("cli get abc", "hello")

	docker(t, "rm", "--force", "--volumes", app.idle)
	p.moveToNewSubnet()
	p.tool("cli get abc", "hello")
	p.wantNoNotice("node4:6379")

	p.follow(docpage.Procedure(t, "containers.md", "Remove a replica"))
	p.wantNoNotice("(all 8 components")
}

// wantRollRefused checks that roll refuses a variable before it stops any container.
func (p *project) wantRollRefused(variable, cause string) {
	p.t.Helper()
	p.must("if "+variable+" conf/compose/roll; then false; fi", cause, "Nothing was changed")
}

// moveToNewSubnet takes the group down and up again. Its nodes and sentinels must stay the same.
func (p *project) moveToNewSubnet() {
	identities := func() (ids string) {
		for _, n := range []string{"1", "2", "3"} {
			ids += p.tool("cli -h sentinel"+n+" -p 26379 sentinel myid") + p.must("docker cp "+p.container("node"+n)+":/data/node-id - | tar -xO")
		}
		return ids
	}
	before, former := identities(), p.subnet+"."
	if out, err := p.try("docker compose down"); p.networkIsStuck(out) {
		p.t.Skipf("Docker cannot remove the network, so the subnet cannot change: %s", out)
	} else if err != nil {
		p.t.Fatalf("%v: %s", err, out)
	}
	p.subnet = newSubnet(p.t)
	p.must("docker compose up --detach")
	if status := p.awaitWhole(); strings.Contains(status, former) {
		p.t.Errorf("the status has a former address:\n%s", status)
	}
	if after := identities(); after != before {
		p.t.Errorf("the identities have changed from\n%s\nto\n%s", before, after)
	}
}

var condition = regexp.MustCompile(`(?m)^ *(?:notice|problem) \(([\w-]+)\)`)

// wantNoNotice checks that the whole group has all of its members, and reports only what its settings lack.
func (p *project) wantNoNotice(members ...string) {
	p.t.Helper()
	status := p.awaitWhole()
	harness.Must(p.t, harness.CheckText(status, append(members, "upgrade: complete", ": proxy1:6380 proxy2:6380\n")...))
	for _, found := range condition.FindAllStringSubmatch(status, -1) {
		if kind := found[1]; kind != "no-password" && kind != "no-backup" {
			p.t.Errorf("the status reports %s:\n%s", kind, status)
		}
	}
}

func (e *engine) testPassword(t *testing.T) {
	p := e.newClone(t)
	p.must("HOLDFAST_ADDRESS=0.0.0.0: docker compose up --detach")
	p.awaitLog("proxy1", "is published at 0.0.0.0 without a password")
	p.must("docker compose up --detach")
	p.awaitWhole()
	p.tool("cli set card private")
	p.wantRollRefused("HOLDFAST_PASSWORD=new", "first roll with HOLDFAST_PASSWORD_OPTIONAL=yes")

	app := p.newApplication("holdfast")
	app.login = load.Login{User: "default", Password: password}
	c := app.connect()
	p.follow(docpage.Procedure(t, "containers.md", "Password"))
	c.finish("a new password", longestGap)
	wantProtected := func() {
		t.Helper()
		for service, port := range map[string]string{"proxy1": ":6380", "node2": ":6379", "sentinel3": ":26379"} {
			if _, err := harness.Do(t, time.Minute, p.ip(service)+port, "ROLE"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH ") {
				t.Errorf("%s without the password: %v", service, err)
			}
		}
	}
	wantProtected()
	if logs := p.must("docker compose logs"); strings.Contains(logs, password) {
		t.Errorf("a log has the password:\n%s", logs)
	}

	p.must("rm .env")
	p.wantRollRefused("", "has been used with the group's password")
	p.must("docker compose up --detach")
	for _, service := range []string{"node1", "node2", "node3", "sentinel1", "sentinel2", "sentinel3"} {
		p.awaitLog(service, "has been used with the group's password")
	}

	p.follow(docpage.Procedure(t, "containers.md", "As a Docker secret"))
	p.awaitWhole()
	p.tool("cli get card", "private")
	wantProtected()
}

// The steps of "Change or remove the password", under writes.
func (e *engine) testPasswordChanges(t *testing.T) {
	p := e.newClone(t)
	const old, changed = "old $word #1", "new"
	p.write(".env", "HOLDFAST_PASSWORD='"+old+"'\n")
	p.must("docker compose up --detach")
	p.awaitWhole()
	app := p.newApplication("holdfast")
	for _, step := range []struct{ env, password string }{
		{"HOLDFAST_PASSWORD='" + old + "\n" + changed + "'", old},
		{"HOLDFAST_PASSWORD='" + changed + "\n" + old + "'", old},
		{"HOLDFAST_PASSWORD=" + changed, changed},
		{"HOLDFAST_PASSWORD=" + changed + "\nHOLDFAST_PASSWORD_OPTIONAL=yes", changed},
		{"HOLDFAST_PASSWORD_OPTIONAL=yes", ""},
		{"", ""},
	} {
		app.login.Password = step.password
		c := app.connect()
		p.write(".env", step.env+"\n")
		p.must("conf/compose/roll")
		c.finish(fmt.Sprintf("%q", step.env), longestGap)
	}
}

// applicationFile writes the page's compose.yaml, whose application writes one key and exits.
func (p *project) applicationFile(blocks docpage.Blocks) {
	p.clone("holdfast")
	p.useOwnImage()
	p.follow(blocks.With("image: my-app", "image: "+p.image+"\n    dns: [127.0.0.1]\n    command: cli -u redis://holdfast:6380 set started yes"))
}

func (p *project) wantApplicationStarted() {
	if status := docker(p.t, "wait", p.container("app")); status != "0" {
		p.t.Errorf("the application has exited with status %s", status)
	}
	p.tool("cli get started", "yes")
}

func (e *engine) testInclude(t *testing.T) {
	if e.compose == "docker-compose" {
		testkit.Require(t, "compose-v2", errors.New("docker compose is not installed"))
	}
	p := e.newProject(t)
	p.applicationFile(docpage.Procedure(t, "containers.md", "In your application's project"))
	p.wantApplicationStarted()
}

func (e *engine) testSecondFile(t *testing.T) {
	p := e.newProject(t)
	p.applicationFile(docpage.Section(t, "containers.md", "In your application's project")[:1].With("include:\n  - holdfast/compose.yaml\n", ""))
	p.follow(docpage.Procedure(t, "containers.md", "Without include"))
	p.wantApplicationStarted()
	p.must("echo COMPOSE_FILE=compose.yaml:holdfast/compose.yaml >> .env; docker compose exec proxy1 /holdfast status --wait 1m")
}

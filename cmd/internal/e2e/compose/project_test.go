package compose

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// project is a Compose project in a directory of its own.
type project struct {
	*engine
	t      *testing.T
	name   string
	dir    string
	subnet string // the first three bytes of its addresses
	env    []string
}

var subnets atomic.Int32

// newSubnet returns the first three bytes of an unused subnet, from the range that is reserved for tests of networks.
func newSubnet(t *testing.T) string {
	// A network may vanish between the two commands, which fails only its own line.
	used, _ := exec.Command("sh", "-c", "docker network inspect -f '{{.IPAM.Config}}' $(docker network ls -q)").Output()
	for range 256 {
		subnet := fmt.Sprint("198.18.", (os.Getpid()+int(subnets.Add(1)))%256)
		if !strings.Contains(string(used), subnet+".") {
			return subnet
		}
	}
	t.Fatal("Docker's networks use all subnets of 198.18.0.0/16")
	return ""
}

// dockerScript stands for docker in a project. It finds this machine's Compose, and makes exec work without a terminal.
const dockerScript = `#!/bin/sh
[ "$1" = compose ] || exec %s "$@"
shift
if [ "$1" = exec ] && [ "$2" != -T ]; then shift; set -- exec -T "$@"; fi
exec %s "$@"
`

// newProject returns a project with an empty directory. Its containers, volumes and network end with the test.
func (e *engine) newProject(t *testing.T) *project {
	p := &project{engine: e, t: t, dir: t.TempDir(), subnet: newSubnet(t)}
	p.name = e.image + "-" + strings.ReplaceAll(p.subnet, ".", "-")
	bin := t.TempDir()
	harness.Must(t, os.WriteFile(bin+"/docker", fmt.Appendf(nil, dockerScript, e.program, e.compose), 0o755))
	harness.Must(t, os.WriteFile(bin+"/sudo", []byte("#!/bin/sh\nexec \"$@\"\n"), 0o755)) // the tests run as root
	p.env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "HOLDFAST_") || strings.HasPrefix(v, "COMPOSE_")
	})
	p.env = append(p.env, "PATH="+bin+":"+os.Getenv("PATH"), "DOCKER_BUILDKIT=0", "COMPOSE_DOCKER_CLI_BUILD=0", "COMPOSE_BAKE=false",
		"COMPOSE_PROJECT_NAME="+p.name, "HOLDFAST_IMAGE="+e.image, "HOLDFAST_BUILDER="+e.builder, "HOLDFAST_COMMIT="+imageCommit)
	t.Cleanup(p.remove)
	return p
}

// newClone returns a project in a copy of the repository.
func (e *engine) newClone(t *testing.T) *project {
	p := e.newProject(t)
	p.clone(".")
	return p
}

// useOwnImage makes the project build an image of its own, and returns its name.
func (p *project) useOwnImage() string {
	image := p.name + "-image"
	p.env = append(p.env, "HOLDFAST_IMAGE="+image)
	p.t.Cleanup(func() {
		p.remove()
		exec.Command("docker", "rmi", "--force", image, image+":old").Run() // either may be missing
	})
	return image
}

// clone copies what the Compose files need into a directory of the project.
func (p *project) clone(dir string) {
	p.must(fmt.Sprintf("mkdir -p %[2]s; tar -C %[1]s --exclude .env -c .dockerignore Dockerfile go.mod go.sum backend cmd conf election proxy | tar -C %[2]s -x",
		harness.Repository(p.t), dir))
	text, err := os.ReadFile(filepath.Join(harness.Repository(p.t), "compose.yaml"))
	harness.Must(p.t, err)
	p.write(dir+"/compose.yaml", p.isolated(string(text)))
}

// isolated returns a compose.yaml whose containers reach neither another network nor a name server.
func (p *project) isolated(text string) string {
	const shared = "\nx-component: &component\n"
	harness.Must(p.t, harness.CheckText(text, shared))
	return strings.Replace(text, shared, shared+"  dns: [127.0.0.1]\n", 1) +
		"networks:\n  default: {internal: true, ipam: {config: [{subnet: \"${SUBNET:?}.0/24\"}]}}\n"
}

func (p *project) write(file, text string) { harness.WriteFile(p.t, filepath.Join(p.dir, file), text) }

// try runs a script in the project's directory, up to the first command that fails.
func (p *project) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), 12*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = p.dir, append(slices.Clone(p.env), "SUBNET="+p.subnet), time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must is like try, but the script has to succeed, and to print all of wanted.
func (p *project) must(script string, wanted ...string) string {
	p.t.Helper()
	out, err := p.try(script)
	if err == nil {
		err = harness.CheckText(out, wanted...)
	}
	if err != nil {
		p.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return out
}

// follow types blocks of commands, and adds any other block to the file that its first line names.
func (p *project) follow(blocks docpage.Blocks) (out string) {
	p.t.Helper()
	for _, b := range blocks {
		if b.Language == "sh" {
			out += p.must(b.Type())
			continue
		}
		label, _, _ := strings.Cut(b.Text, "\n")
		p.write(strings.TrimPrefix(label, "# "), b.Text)
	}
	return out
}

func (p *project) label() string { return "label=com.docker.compose.project=" + p.name }

// container returns the ID of a service's container.
func (p *project) container(service string) string {
	return docker(p.t, "ps", "-aq", "-f", p.label(), "-f", "label=com.docker.compose.service="+service, "-f", "label=com.docker.compose.oneoff=False")
}

func (p *project) inspect(service, format string) string {
	return docker(p.t, "inspect", "-f", format, p.container(service))
}

func (p *project) ip(service string) string {
	return p.inspect(service, "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}")
}

// tool runs holdfast in proxy1's container, which takes less time without Compose.
func (p *project) tool(args string, wanted ...string) string {
	p.t.Helper()
	return p.must("docker exec "+p.container("proxy1")+" /holdfast "+args, wanted...)
}

// awaitWhole returns the status once the group is whole, with both proxies.
func (p *project) awaitWhole() string {
	p.t.Helper()
	return p.tool("status --wait 2m --proxy proxy2")
}

// awaitLog waits until a service has logged text.
func (p *project) awaitLog(service, text string) {
	p.t.Helper()
	harness.AwaitSlowly(p.t, time.Minute, "the log of "+service, func() error {
		return harness.CheckText(docker(p.t, "logs", p.container(service)), text)
	})
}

// remove leaves no container, volume or network.
func (p *project) remove() {
	for _, id := range strings.Fields(docker(p.t, "ps", "-aq", "-f", p.label())) {
		if p.t.Failed() {
			p.t.Logf("%s said:\n%s", docker(p.t, "inspect", "-f", "{{.Name}}", id), docker(p.t, "logs", "--tail", "25", id))
		}
		docker(p.t, "rm", "--force", "--volumes", id)
	}
	for _, id := range strings.Fields(docker(p.t, "volume", "ls", "-q", "-f", p.label())) {
		docker(p.t, "volume", "rm", id)
	}
	for _, id := range strings.Fields(docker(p.t, "network", "ls", "-q", "-f", p.label())) {
		if out, err := exec.Command("docker", "network", "rm", id).CombinedOutput(); p.networkIsStuck(string(out)) {
			p.t.Logf("the empty network can be removed only after a restart of Docker: %s", out)
		} else if err != nil {
			p.t.Errorf("removing the network: %v: %s", err, out)
		}
	}
}

// networkIsStuck reports whether Docker refused to remove the network although it has no containers. Docker 20.10
// now and then miscounts the endpoints of containers that join or leave at the same moment (moby/moby#43286).
func (p *project) networkIsStuck(said string) bool {
	return strings.Contains(said, "has active endpoints") && docker(p.t, "ps", "-aq", "-f", p.label()) == ""
}

// startIdle starts a container that only occupies an address in the project's network, and returns its ID.
func (p *project) startIdle(flags ...string) string {
	out := docker(p.t, slices.Concat([]string{"run", "--detach", "--no-healthcheck", "--dns", "127.0.0.1", "--network", p.name + "_default",
		"--label", strings.TrimPrefix(p.label(), "label=")}, flags, []string{p.image, "node", "--bind", "127.0.0.1", "--port", "1"})...)
	return out[strings.LastIndexByte(out, '\n')+1:] // after a warning about the name server
}

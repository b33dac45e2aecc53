package manual

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// recipe says how to run a section of clients.md. A section has a block of shared code, and then one for each role.
type recipe struct {
	heading     string
	feature     string // the library's name in HOLDFAST_REQUIRE
	interpreter string // empty for Go
	probe       string // arguments with which the interpreter fails if it lacks the library
	extension   string
	handle      string // defines handle, which prints "handled" and its argument
	writer      string // follows the client's block: it sets "greeting" to each line of its input, and then handles the line
}

var roles = []string{"client", "worker", "subscriber"}

var pythonRecipe = recipe{
	heading: "Python", feature: "python-redis", interpreter: "/usr/bin/python3", probe: "-c 'import redis'", extension: ".py",
	handle: `def handle(text): print("handled", text, flush=True)`,
	writer: `while line := input(): client.set("greeting", line); handle(line)`,
}

var recipes = []recipe{pythonRecipe, {
	heading: "Node", feature: "node-redis", interpreter: "NODE_PATH=/usr/share/nodejs /usr/bin/node", probe: `-e 'require.resolve("redis")'`, extension: ".mjs",
	handle: `const handle = text => console.log("handled", text);`,
	writer: `import { createInterface } from "node:readline";
		for await (const line of createInterface(process.stdin)) { await retry(client => client.set("greeting", line)); handle(line); }`,
}, {
	heading: "Go",
}, {
	heading: "Ruby", feature: "ruby-redis", interpreter: "/usr/bin/ruby", probe: `-e 'require "redis"'`, extension: ".rb",
	handle: `def handle(text) = $stdout.syswrite("handled #{text}\n")`,
	writer: `$stdin.each_line(chomp: true) { |line| retrying { client.set("greeting", line) }; handle(line) }`,
}, {
	heading: "PHP", feature: "php-redis", interpreter: "/usr/bin/php", probe: "--ri redis", extension: ".php",
	handle: `function handle($text) { echo "handled $text\n"; }`,
	writer: `while ($line = trim(fgets(STDIN))) { retrying(fn($client) => $client->set("greeting", $line)); handle($line); }`,
}}

// goMain completes the Go recipe. Its argument is the role.
const goMain = `package main

import ("bufio"; "context"; "fmt"; "os")

func handle(text string) { fmt.Println("handled", text) }

func must(err error) { if err != nil { panic(err) } }

func main() {
	ctx := context.Background()
	client, err := connect()
	must(err)
	switch os.Args[1] {
	case "client":
		must(greet(ctx, client))
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); handle(lines.Text()) {
			must(client.Set(ctx, "greeting:Go", lines.Text(), 0).Err())
		}
	case "worker":
		must(work(ctx, client))
	case "subscriber":
		listen(ctx, client)
	}
}
`

func (r recipe) require(t *testing.T) {
	t.Helper()
	if r.interpreter != "" {
		testkit.Require(t, r.feature, exec.Command("sh", "-c", r.interpreter+" "+r.probe).Run())
	}
}

// key and queue replace the page's "greeting" and "jobs", so that no language can do another's work.
func (r recipe) key() string   { return "greeting:" + r.heading }
func (r recipe) queue() string { return "jobs:" + r.heading }

// install writes the recipe's programs to a machine.
func (r recipe) install(m *machine) {
	m.t.Helper()
	blocks := docpage.Section(m.t, "clients.md", r.heading)
	if len(blocks) != 1+len(roles) {
		m.t.Fatalf("%s has %d blocks, want the shared code and %v", r.heading, len(blocks), roles)
	}
	home, names := filepath.Join(m.dir, "home"), strings.NewReplacer("greeting", r.key(), "jobs", r.queue())
	shared, client, worker, subscriber := blocks[0].Text, blocks[1].Text, blocks[2].Text, blocks[3].Text
	if r.interpreter == "" {
		m.write("main.go", goMain)
		m.write("recipe.go", names.Replace("package main\n"+shared+client+worker+subscriber))
		m.site.script(`go build -ldflags='-s -w' -o "$1/recipe" "$1"/*.go`, home)
		return
	}
	for i, code := range []string{client + r.writer + "\n", worker, subscriber} {
		m.write(roles[i]+r.extension, names.Replace(shared+r.handle+"\n"+code))
	}
}

// programWait allows for 15 interpreters that start at once on a busy machine, and for their keepalive times.
const programWait = 30 * time.Second

// program is a running client, worker or subscriber.
type program struct {
	t       *testing.T
	name    string
	process *harness.Daemon
	input   io.Writer
}

func (r recipe) start(m *machine, role string) *program {
	m.t.Helper()
	command := "./recipe " + role
	if r.interpreter != "" {
		command = r.interpreter + " " + role + r.extension
	}
	cmd := m.shell(context.Background(), command)
	input, err := cmd.StdinPipe()
	if err != nil {
		m.t.Fatal(err)
	}
	return &program{m.t, "the " + r.heading + " " + role, harness.Spawn(m.t, cmd), input}
}

// set tells a client to write a value.
func (p *program) set(value string) {
	p.t.Helper()
	if _, err := fmt.Fprintln(p.input, value); err != nil {
		p.t.Fatalf("%s: %v", p.name, err)
	}
}

// handled returns an error unless the program has handled text. It fails the test if the program has ended.
func (p *program) handled(text string) error {
	if !p.process.Running() {
		p.t.Fatalf("%s has ended:\n%s", p.name, p.process.Out)
	}
	return harness.CheckText(p.process.Out.String(), "handled "+text+"\n")
}

func (p *program) await(text string) {
	p.t.Helper()
	harness.Await(p.t, programWait, p.name+" handles "+text, func() error { return p.handled(text) })
}

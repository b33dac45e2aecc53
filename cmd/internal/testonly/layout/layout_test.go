// Package layout tests the structure of the repository and the direction of its imports.
package layout

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// wire lists the protocol and networking packages that all components share.
var wire = []string{"backend/resp", "backend/command", "backend/acl", "backend/netio/...", "backend/client", "backend/groupca"}

// netioPackages lists the packages below backend/netio. They are public and released, so they stay, but the list
// is closed: a new package belongs in an internal directory.
var netioPackages = []string{
	"admin", "admission", "bufpool", "clustertest", "freeport", "memlimit", "pace", "portcheck", "process", "redistest",
	"resolver", "selfsigned", "systemd", "testkit", "unixmsg",
}

// testHelpers may be imported by the tests of any package.
var testHelpers = []string{"backend/netio/testkit", "backend/netio/freeport"}

// containers only manage memory, so any package may import them.
var containers = []string{"backend/dense", "backend/netio/bufpool"}

// engineState lists the packages that a node's shared state consists of. None of them is a subsystem.
var engineState = []string{
	"backend/internal/enginelock", "backend/internal/fitness", "backend/internal/info", "backend/internal/latency", "backend/internal/pacing", "backend/internal/rdb", "backend/internal/store/types",
	"backend/internal/repl", "backend/internal/role", "backend/internal/store", "backend/internal/unit", "backend/protocol", "conf",
}

// subsystem returns what every subsystem of a node may import, and the given packages.
func subsystem(more ...string) []string {
	return slices.Concat(engineState, []string{"backend/internal/engine"}, more)
}

// directions lists the packages of this module that a package and its tests may import. The first
// matching row applies; "x/..." is x and everything below it.
var directions = []struct {
	pkg string
	may []string
}{
	// Leaf packages import nothing from this module.
	{"backend/resp", nil},
	{"backend/command", nil},
	{"backend/groupca", nil},
	{"backend/dense", nil},
	{"backend/internal/doubledouble", nil},
	{"backend/internal/splice", nil},
	// The interpreter knows nothing of Redis.
	{"backend/internal/script/lua/...", []string{"backend/internal/script/lua/...", "backend/internal/doubledouble"}},
	{"election/topology", []string{"backend/protocol"}},
	{"election/verdict", []string{"backend/protocol", "backend/resp", "conf", "election/topology"}},
	{"election/internal/health", nil},
	{"election/internal/scriptqueue", []string{"conf"}},
	{"conf/...", []string{"conf/..."}},
	// The store depends on no networking or protocol code.
	{"backend/internal/store/types", []string{"backend/internal/doubledouble"}},
	{"backend/internal/store", []string{"backend/internal/store/types"}},
	// Subsystems of a node, which do not depend on the node itself.
	{"backend/internal/engine", slices.Concat(engineState, []string{"backend/internal/datadir"})},
	{"backend/internal/maxmemory", subsystem("backend/internal/commands", "backend/internal/memory", "backend/internal/script", "backend/internal/store/types")},
	{"backend/internal/health", subsystem("backend/internal/script", "backend/netio/pace")},
	{"backend/internal/persist", subsystem("backend/internal/format/aof/...", "backend/internal/format/damage", "backend/internal/datadir", "backend/internal/rdb", "backend/internal/format/snapshot", "backend/resp")},
	{"backend/internal/backup", subsystem("backend/internal/archive", "backend/internal/encryption", "backend/internal/datadir", "backend/internal/backup/objectstore", "backend/internal/rdb", "backend/internal/format/snapshot")},
	{"backend/internal/group/groupsetup/listing", []string{"backend/acl", "backend/command", "backend/resp"}},
	{"backend/internal/group/groupsetup", subsystem("backend/acl/...", "backend/internal/group/groupsetup/listing", "backend/internal/datadir", "backend/internal/rdb", "backend/internal/script", "backend/resp")},
	{"backend/internal/standby/site", []string{"backend/protocol"}},
	{"backend/internal/standby", subsystem("backend/acl", "backend/client", "backend/internal/group/groupsetup", "backend/internal/standby/site", "backend/internal/standby/sourcelink", "backend/peer", "backend/resp")},
	{"backend/internal/standby/sourcelink", subsystem("backend/internal/maxmemory", "backend/internal/group/groupsetup", "backend/internal/persist", "backend/internal/rdb", "backend/internal/standby/site", "backend/internal/format/snapshot", "backend/internal/store/types", "backend/resp")},
	{"backend/internal/standby/standbyfeed", subsystem("backend/internal/format/aof", "backend/internal/group/groupsetup", "backend/internal/persist", "backend/internal/rdb", "backend/internal/standby/site", "backend/internal/format/snapshot")},
	{"backend/internal/persist/onlycopy", subsystem("backend/internal/format/aof", "backend/internal/datadir", "backend/internal/persist")},
	{"backend/internal/group/journal", subsystem("backend/acl")},
	{"backend/internal/group/rolechange", subsystem("backend/internal/group/identity", "backend/internal/datadir", "backend/internal/persist")},
	{"backend/internal/repl/replycache", []string{"backend/resp", "backend/protocol", "backend/internal/repl"}},
	{"backend/internal/repl/watchproof", []string{"backend/resp", "backend/command", "backend/protocol", "backend/internal/repl"}},
	{"backend/internal/repl/ackgate", []string{"backend/internal/latency", "backend/protocol"}},
	{"backend/internal/clients/tracking", nil},
	{"backend/internal/clients/waitlist", nil},
	{"backend/internal/clients/pubsub", []string{"backend/resp", "backend/command", "backend/protocol", "backend/netio/bufpool"}},
	{"backend/internal/format/snapshot", []string{"backend/resp", "backend/internal/format/aof", "backend/internal/pacing", "backend/internal/rdb", "backend/internal/repl", "backend/internal/store", "backend/internal/store/types"}},
	{"backend/internal/format/keyhash", []string{"backend/resp", "backend/internal/rdb", "backend/internal/store", "backend/internal/store/types"}},
	{"backend/internal/archive", []string{"backend/resp", "backend/command", "backend/internal/format/aof", "backend/internal/encryption", "backend/internal/datadir", "backend/internal/backup/objectstore", "backend/internal/rdb", "backend/internal/repl", "backend/internal/store"}},
	{"backend/internal/encryption", []string{"conf"}},
	{"backend/internal/backup/objectstore", []string{"conf"}},
	{"backend/internal/datadir", []string{"conf"}},
	{"backend/internal/info", []string{"backend/acl", "backend/internal/repl/ackgate", "backend/internal/commands", "backend/internal/latency", "backend/internal/memory", "backend/internal/repl", "backend/internal/script", "backend/internal/format/snapshot", "backend/internal/store", "backend/internal/clients/tracking", "backend/internal/store/types", "backend/netio/admin", "backend/protocol", "conf"}},
	{"backend/internal/group/controlport", []string{"backend/netio", "backend/netio/admission", "backend/netio/resolver"}},
	{"backend/internal/clients/proxysession", []string{"backend/protocol"}},
	{"backend/internal/clients/deadproxy", []string{"backend/netio/pace"}},
	{"backend/internal/clients/redact", []string{"backend/command", "conf"}},
	{"backend/internal/commands/debugcmd", []string{"backend/resp", "backend/internal/commands", "backend/internal/rdb", "backend/internal/store", "backend/internal/store/types"}},
	{"backend/internal/enginelock", nil},
	{"backend/internal/unit", []string{"backend/internal/repl/ackgate", "backend/internal/repl", "backend/internal/repl/replycache"}},
	{"backend/client", []string{"backend/protocol", "backend/netio/resolver", "backend/resp"}},
	{"backend/protocol", []string{"backend/resp"}},
	{"backend/acl", []string{"backend/protocol", "backend/resp", "backend/command"}},
	{"backend/acl/userconf", []string{"backend/acl", "backend/command", "backend/protocol", "conf"}},
	{"backend/netio/freeport", nil},
	{"backend/netio/process", nil},
	{"backend/netio/admission", nil},
	{"backend/netio/memlimit", []string{"backend/internal/memory"}},
	{"backend/netio/pace", nil},
	{"backend/netio/bufpool", nil},
	{"backend/netio/testkit", nil},
	{"backend/netio/portcheck", []string{"backend/netio/resolver", "backend/protocol"}},
	{"backend/netio/resolver", nil},
	{"backend/netio/unixmsg", nil},
	{"backend/netio/systemd", nil},
	{"backend/netio/admin", []string{"backend/netio", "conf"}},
	{"backend/netio/redistest", nil},
	{"backend/netio/clustertest", []string{"backend/client", "backend/netio/redistest", "backend/resp"}},
	{"backend/internal/sock", nil},
	{"backend/netio", []string{"backend/netio/internal/...", "backend/groupca", "backend/internal/splice", "backend/internal/sock", "backend/netio/pace", "backend/netio/portcheck", "backend/netio/resolver", "backend/protocol", "backend/resp", "conf"}},
	// The three components never import each other. They communicate over RESP, so that each also
	// works with Redis.
	{"backend/...", []string{"backend/...", "conf"}},
	{"election/...", slices.Concat(wire, []string{"backend/acl/userconf", "backend/protocol", "election/...", "conf"})},
	{"proxy/...", slices.Concat(wire, []string{"backend/protocol", "proxy/...", "conf", "election/topology", "election/verdict"})},
	// The load generator must work with plain Redis.
	{"cmd/internal/load", []string{"backend/protocol", "backend/resp", "backend/client", "backend/netio/resolver"}},
	{"cmd/...", []string{"cmd/...", "conf/...", "backend", "backend/...", "election", "election/topology", "election/verdict", "proxy"}},
}

// owners maps a library to the only package that may import it.
var owners = map[string]string{
	"github.com/hashicorp/raft": "election/internal/consensus",
	module + "cmd/internal/sim": "cmd/internal/sim", // the release contains no simulator
	"github.com/mdlayher":       "cmd/internal/addressagent",
	"github.com/vishvananda":    "cmd/internal/addressagent",
	"github.com/minio":          "backend/internal/backup/objectstore",
}

// topLevel lists the entries of the root directory, except .git and ignored files.
var topLevel = []string{
	".ci", ".dockerignore", ".github", ".gitignore", "Dockerfile", "LICENSE", "Makefile", "README.md", "backend", "cmd", "compose.yaml", "conf", "docs", "election",
	"go.mod", "go.sum", "proxy",
}

const (
	module = "holdfast/"
	root   = "../../../.." // the directory of go.mod
)

func TestImportsPointInOneDirection(t *testing.T) {
	for _, p := range listPackages(t) {
		pkg := strings.TrimPrefix(p.ImportPath, module)
		may, known := allowedFor(pkg)
		if !known {
			t.Errorf("%s matches no row of the direction table; add it where it belongs", pkg)
		}
		for _, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			if ours, ok := strings.CutPrefix(imported, module); ok && ours != pkg && !slices.Contains(containers, ours) && !slices.Contains(testHelpers, ours) && !matchesAny(may, ours) {
				t.Errorf("%s imports %s; it may import %v", pkg, ours, may)
			}
			for library, owner := range owners {
				if matches(library+"/...", imported) && !matches(owner+"/...", pkg) && !sharesWorkload(pkg, imported) {
					t.Errorf("%s imports %s; only %s may", pkg, imported, owner)
				}
			}
		}
	}
}

// sharesWorkload reports whether an end-to-end test imports the simulation's clients, which need no simulator.
func sharesWorkload(pkg, imported string) bool {
	return matches("cmd/internal/e2e/...", pkg) && imported == module+"cmd/internal/sim/workload"
}

func TestNetioGainsNoPublicPackage(t *testing.T) {
	var found []string
	for _, p := range listPackages(t) {
		if name, ok := strings.CutPrefix(p.ImportPath, module+"backend/netio/"); ok && !slices.Contains(strings.Split(name, "/"), "internal") {
			found = append(found, name)
		}
	}
	if slices.Sort(found); !slices.Equal(found, netioPackages) {
		t.Errorf("the public packages below backend/netio are %v, want %v; put a new one in an internal directory", found, netioPackages)
	}
}

func TestTopLevelHoldsNothingElse(t *testing.T) {
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	ignored, err := os.ReadFile(filepath.Join(root, ".gitignore"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := e.Name()
		if name == ".git" || slices.Contains(topLevel, name) || ignores(string(ignored), name) {
			continue
		}
		t.Errorf("%s is a top-level entry that the layout does not have", name)
	}
}

func ignores(gitignore, name string) bool {
	for _, pattern := range strings.Fields(gitignore) {
		if ok, _ := filepath.Match(strings.Trim(pattern, "/"), name); ok {
			return true
		}
	}
	return false
}

type listedPackage struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
}

func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-json=ImportPath,Imports,TestImports,XTestImports", "./...")
	cmd.Dir = root
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var packages []listedPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	if len(packages) < 5 {
		t.Fatalf("go list found only %d packages: the test would hold nothing", len(packages))
	}
	return packages
}

func allowedFor(pkg string) (may []string, known bool) {
	for _, row := range directions {
		if matches(row.pkg, pkg) {
			return row.may, true
		}
	}
	return nil, false
}

func matchesAny(patterns []string, pkg string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, pkg) })
}

func matches(pattern, pkg string) bool {
	if base, ok := strings.CutSuffix(pattern, "/..."); ok {
		return pkg == base || strings.HasPrefix(pkg, base+"/")
	}
	return pkg == pattern
}

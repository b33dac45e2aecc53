package layout

import (
	"cmp"
	"slices"
	"strings"
	"testing"
)

// nodeRows orders the folders of backend/internal: subsystems above the engine, libraries below it.
var nodeRows = [][]string{
	{"standby"},
	{"group"},
	{"backup"},
	{"persist"},
	{"maxmemory", "health"},
	{"engine"},
	{"info"},
	{"commands"},
	{"format"},
	{"repl"},
	{"script"},
	{"store"},
	{"clients"},
	{"datadir", "memory", "latency", "pacing", "sock", "splice", "doubledouble"},
}

// pinned gives the folders of the packages that lie beside them instead of inside. Released names of backend and
// backend/check have types from these packages, so apidiff counts another path as an incompatible change.
var pinned = map[string]string{
	"archive": "backup", "encryption": "backup", "enginelock": "engine", "fitness": "engine", "role": "engine", "rdb": "format", "unit": "repl",
}

// nodeFolder returns the folder of backend/internal that contains a package, or "", and its row, or -1.
func nodeFolder(importPath string) (folder string, row int) {
	if rest, ok := strings.CutPrefix(importPath, module+"backend/internal/"); ok {
		folder, _, _ = strings.Cut(rest, "/")
		folder = cmp.Or(pinned[folder], folder)
	}
	return folder, slices.IndexFunc(nodeRows, func(row []string) bool { return slices.Contains(row, folder) })
}

// Tests are exempt: those of the scripts run real commands.
func TestNodeFoldersImportOnlyLowerRows(t *testing.T) {
	for _, p := range listPackages(t) {
		folder, row := nodeFolder(p.ImportPath)
		if folder != "" && row < 0 {
			t.Errorf("%s is in no row: put it in the folder of its subsystem", p.ImportPath)
		}
		for _, imported := range p.Imports {
			if other, otherRow := nodeFolder(imported); other != "" && other != folder && otherRow <= row {
				t.Errorf("%s imports %s, but %s is not below %s", p.ImportPath, imported, other, folder)
			}
		}
	}
}

package layout

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// computeData lists the packages whose floating-point results become data or replies.
var computeData = []string{"commands", "commands/geo", "doubledouble", "rdb", "script", "script/lua", "store", "store/types"}

// On arm64 the compiler fuses a product and a sum into one instruction, which rounds once instead of twice.
// It does so across statements and inlined calls, unless an explicit conversion rounds the product. A replica
// on such a processor would compute other scores than its master.
func TestNoProductCanBeFused(t *testing.T) {
	args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}\t{{.Dir}}\t{{join .GoFiles \"\\t\"}}"}
	for _, name := range computeData {
		args = append(args, "holdfast/backend/internal/"+name)
	}
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string][]string{} // by import path: export data, directory, files
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		listed[fields[0]] = fields[1:]
	}
	positions := token.NewFileSet()
	checker := types.Config{Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(listed[path][0]) })}
	for _, name := range computeData {
		pkg := listed["holdfast/backend/internal/"+name]
		var files []*ast.File
		for _, file := range pkg[2:] {
			parsed, err := parser.ParseFile(positions, filepath.Join(pkg[1], file), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, parsed)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		if _, err := checker.Check(name, positions, files, info); err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			ast.PreorderStack(file, nil, func(n ast.Node, outer []ast.Node) bool {
				if isProduct(info, n) && !isRounded(info, outer) {
					t.Errorf("%s: this product may be fused with a sum: write float64(x*y)", positions.Position(n.Pos()))
				}
				return true
			})
		}
	}
}

// isProduct reports whether n multiplies floating-point numbers at run time.
func isProduct(info *types.Info, n ast.Node) bool {
	var result ast.Expr
	if e, ok := n.(*ast.BinaryExpr); ok && e.Op == token.MUL && info.Types[e].Value == nil {
		result = e
	} else if s, ok := n.(*ast.AssignStmt); ok && s.Tok == token.MUL_ASSIGN {
		result = s.Lhs[0]
	} else {
		return false
	}
	basic, ok := info.TypeOf(result).Underlying().(*types.Basic)
	return ok && basic.Info()&types.IsFloat != 0
}

// isRounded reports whether a product goes straight into a conversion, a comparison, another product or a
// quotient. outer holds the nodes around the product, the innermost last.
func isRounded(info *types.Info, outer []ast.Node) bool {
	switch n := outer[len(outer)-1].(type) {
	case *ast.ParenExpr:
		return isRounded(info, outer[:len(outer)-1])
	case *ast.CallExpr:
		return info.Types[n.Fun].IsType()
	case *ast.BinaryExpr:
		return n.Op != token.ADD && n.Op != token.SUB
	}
	return false
}

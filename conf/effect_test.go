package conf

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const effectsFile = "testdata/effects.txt"

// Each directive of each component either is Inert, with the reason, or has a test of its behavior.
func TestEveryDirectiveHasAnEffect(t *testing.T) {
	t.Parallel()
	claims, sources := readEffects(t), testSources{}
	for _, part := range parts {
		for _, d := range Directives(part) {
			if d.Inert != "" {
				continue
			}
			key := part.String() + " " + d.Name
			if test, ok := claims[key]; !ok {
				t.Errorf("%s: add a test of its behavior to %s, or declare it Inert", key, effectsFile)
			} else if err := sources.verify(t, test, part, d); err != nil {
				t.Errorf("%s: %s in %s %v", key, test.name, test.dir, err)
			}
			delete(claims, key)
		}
	}
	for key := range claims {
		t.Errorf("%s lists %s, which is inert or unknown", effectsFile, key)
	}
}

func TestFalseEffectsAreRejected(t *testing.T) {
	t.Parallel()
	sources := testSources{"backend": declarationsIn(t, "example_test.go", `package backend
		func TestFlag()      { start("--timeout", "1") }
		func TestField()     { configure() }
		func configure()     { cfg.Timeout = 1 }
		func TestOther()     { start("--repl-timeout", "1"); t.Error("timeout expired") }
		func TestRoundTrip() { do("CONFIG SET timeout 1"); do("CONFIG", "GET", "timeout") }`)}
	for name, want := range map[string]error{
		"TestFlag": nil, "TestField": nil, "TestOther": errNotSet, "TestRoundTrip": errRoundTrip, "TestGone": errNoTest, "configure": errNoTest,
	} {
		if err := sources.verify(t, testName{"backend", name}, Node, Lookup(Node, "timeout")); err != want {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
	if err := sources.verify(t, testName{"backend", "TestFlag"}, Proxy, Lookup(Proxy, "timeout")); err != errOtherComponent {
		t.Errorf("a test of the node for the proxy: %v", err)
	}
}

type testName struct{ dir, name string }

// readEffects returns the tests by "component directive".
func readEffects(t *testing.T) map[string]testName {
	text, err := os.ReadFile(effectsFile)
	if err != nil {
		t.Fatal(err)
	}
	claims := map[string]testName{}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		if len(words) != 4 {
			t.Fatalf("%s: want components, directive, package and test in %q", effectsFile, line)
		}
		for component := range strings.SplitSeq(strings.Replace(words[0], "all", "node,sentinel,proxy", 1), ",") {
			claims[component+" "+words[1]] = testName{words[2], words[3]}
		}
	}
	return claims
}

var (
	errNoTest         = errors.New("does not exist")
	errOtherComponent = errors.New("is a test of another component")
	errNotSet         = errors.New("does not set it")
	errRoundTrip      = errors.New("reads it back with CONFIG GET, which shows no effect")
)

// declaration summarizes a function of a test file.
type declaration struct {
	text     string   // its string literals, separated by spaces, without the messages of failures
	assigned []string // the fields that it sets
	uses     []string // all its identifiers
}

// testSources has the functions of test files, by package directory and name.
type testSources map[string]map[string]declaration

// verify returns why a test cannot show the effect of a directive in a component, or nil.
func (s testSources) verify(t *testing.T, test testName, part Part, d *Directive) error {
	functions := s.load(t, test.dir)
	own, exists := functions[test.name]
	text, assigned := own.text, slices.Clone(own.assigned)
	for _, helper := range own.uses {
		text, assigned = text+functions[helper].text, append(assigned, functions[helper].assigned...)
	}
	name := strings.ReplaceAll(strings.TrimPrefix(d.Name, monitorPrefix), ".", "[.-]")
	home := map[Part]string{Node: "backend", Sentinel: "election", Proxy: "proxy"}[part]
	switch {
	case !exists || !strings.HasPrefix(test.name, "Test"):
		return errNoTest
	case !strings.HasPrefix(test.dir, home) && !strings.HasPrefix(test.dir, "cmd/internal/e2e/"):
		return errOtherComponent
	case regexp.MustCompile(`(?i)config get ` + name + `\s`).MatchString(own.text):
		return errRoundTrip
	case !regexp.MustCompile(`([\s.]|--)`+name+`[\s=]`).MatchString(text) && !slices.Contains(assigned, fieldName(part, d)):
		return errNotSet
	}
	return nil
}

func fieldName(part Part, d *Directive) string {
	typ := map[Part]reflect.Type{
		Node: reflect.TypeFor[NodeConfig](), Sentinel: reflect.TypeFor[SentinelConfig](), Proxy: reflect.TypeFor[ProxyConfig](),
	}[part]
	if isMonitorKey(d) {
		typ = reflect.TypeFor[Monitor]()
	}
	return typ.FieldByIndex(paths[typ][d.Name]).Name
}

func (s testSources) load(t *testing.T, dir string) map[string]declaration {
	if s[dir] == nil {
		s[dir] = map[string]declaration{}
		files, _ := filepath.Glob(filepath.Join("..", dir, "*_test.go"))
		for _, file := range files {
			maps.Copy(s[dir], declarationsIn(t, file, nil))
		}
	}
	return s[dir]
}

// declarationsIn parses a file, or source if that is not nil.
func declarationsIn(t *testing.T, name string, source any) map[string]declaration {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]declaration{}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			d := declaration{text: " "}
			ast.Inspect(f.Body, d.visit)
			all[f.Name.Name] = d
		}
	}
	return all
}

func (d *declaration) visit(n ast.Node) (descend bool) {
	switch n := n.(type) {
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.SelectorExpr)
		return !ok || !slices.Contains([]string{"Error", "Errorf", "Fatal", "Fatalf", "Logf"}, f.Sel.Name)
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			d.text += text + " "
		}
	case *ast.Ident:
		if !slices.Contains(d.uses, n.Name) {
			d.uses = append(d.uses, n.Name)
		}
	case *ast.KeyValueExpr:
		if key, ok := n.Key.(*ast.Ident); ok {
			d.assigned = append(d.assigned, key.Name)
		}
	case *ast.AssignStmt:
		for _, left := range n.Lhs {
			if field, ok := left.(*ast.SelectorExpr); ok {
				d.assigned = append(d.assigned, field.Sel.Name)
			}
		}
	}
	return true
}

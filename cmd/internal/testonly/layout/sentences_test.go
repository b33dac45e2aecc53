package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
)

const phrasesFile = "backend/protocol/phrases.go"

// searchable lists the texts for which product code may search, without a leading "-" and surrounding space.
var searchable = []string{
	// Replies and events of Redis and Redis Sentinel, and messages of redis-cli.
	"%s %d usable", "already exists", "cluster support disabled", "Could not connect", "# commandstats",
	"ERR AUTH <password> called without any password", "ERR AUTH <password> called without any password configured",
	"ERR EXEC without MULTI", "ERR max number of clients reached", "ERR MULTI calls can not be nested", "ERR no such key",
	"ERR No such master", "ERR No such user", "ERR operation not permitted", "ERR syntax error", "ERR unknown", "err unknown",
	"ERR unknown command", "ERR unknown subcommand", "ERR WAIT cannot be used with replica",
	"ERR WAITAOF cannot be used with replica", "ERR wrong number", "EXECABORT Transaction discarded because of:",
	"No such master", "NOSCRIPT No matching script.", "not allowed inside a transaction", "not found",
	"READONLY Can not run script with write flag on readonly replica", "READONLY You can't write against a read only replica.",
	"sentinel", "to access", "UNBLOCKED client unblocked", "UNBLOCKED force unblock", "UNBLOCKED the stream key no longer exists",
	"unknown subcommand", "without any password configured", "wrong number of arguments",

	// Texts of Go, of libraries and of Linux.
	"already been defined", "Connection closed by foreign host", "didn't provide a certificate", "fatal error:", "remote error",
	"remote error: tls: expired certificate", "tls: bad certificate", "timed out|timeout|deadline|canceled",
	"(?i)EOF|reset by peer|broken pipe|closed the connection|protocol|tls|x509|certificate",
	`\|-- ([\d.]+)\n(?: +/.*\n)*? +/32 host LOCAL`,

	// Directives, stored formats, and an error code of two words.
	"read-policy master", "sentinel known-sentinel", "sentinel myid", ", in no file", "command at the standby", "UNKNOWN outcome",
	"# holdfast serve and the component update this file.", `^(.*) \[crc32 (\w{8}) of (\d+) bytes in file ([\d.]+)\]`,

	// Constants of package conf that only choose the wording of its own warnings.
	"has changed in the file, and is not applied until a restart", "run holdfast config reset",
}

func TestNoDecisionReadsASentence(t *testing.T) {
	for _, s := range findSearches(t, os.DirFS(root)) {
		if !slices.Contains(searchable, s.text) {
			t.Errorf("%s searches for %q: use a typed error, a code or a field. A phrase of a released component belongs in %s, "+
				"and a text of Redis or a library in this test's list", s.file, s.text, phrasesFile)
		}
	}
}

func TestSearchesForSentencesAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`strings.Contains(s, "is down")`:                              1,
		`bytes.HasPrefix(b, []byte("-ERR the " + name))`:              1,
		`strings.Contains(err.Error(), "down")`:                       1,
		`strings.Contains(t.Reason, " FORCE")`:                        1,
		`strings.HasSuffix(s, b.Down)`:                                1,
		`regexp.MustCompile("^the machine (.*)")`:                     1,
		`fmt.Sscanf(s, "%d are down", &n)`:                            1,
		`_ = s != "is down"`:                                          1,
		`switch s { case "is down": }`:                                1,
		`for _, p := range []string{"is down"} { strings.Cut(s, p) }`: 1,
		`strings.HasPrefix(err.Error(), "TRYAGAIN ")`:                 0,
		`errors.New("is down")`:                                       0,
	} {
		files := fstest.MapFS{
			"a/a.go": {Data: []byte("package a; func f() { " + code + " }")},
			"b/b.go": {Data: []byte(`package b; const Down = "is down"`)},
		}
		if got := findSearches(t, files); len(got) != want {
			t.Errorf("%s: found %v, want %d", code, got, want)
		}
	}
	for name, code := range map[string]string{"a.js": `s.includes("is down")`, "b.js": `/is down/.test(s)`, "c.js": `s === "is down"`, "a.tpl": `grep -q 'is down'`, "a.sh": `case $s in *"is down"*)`} {
		if got := findSearches(t, fstest.MapFS{name: {Data: []byte(code)}}); len(got) != 1 {
			t.Errorf("%s: found %v, want 1", code, got)
		}
	}
}

var (
	notProduct   = regexp.MustCompile(`^\..|_test\.go$|(^|/)(\w*test|testkit|testdata|testonly|e2e|sim|peerbench|docs)$`)
	scriptFile   = regexp.MustCompile(`\.(js|html|sh|tpl|yaml|service)$`)
	scriptSearch = regexp.MustCompile(`(?:\.(?:includes|startsWith|endsWith|indexOf|match|search)\(|[=!]==? |grep(?: -\S+)* | \*)["'/\x60]([^"'/\x60\n]+)|/([^/\n]+)/\w*\.(?:test|exec)\(`)
	goSearch     = regexp.MustCompile(`^((strings|bytes)\.(Contains|Count|Has\w+|Cut\w*|(Last)?Index|EqualFold|Split\w*)|fmt\.Sscanf|regexp\.(\w*Compile|Match\w*))$`)
	twoWords     = regexp.MustCompile(`[A-Za-z]{2}[:,;]? [a-z]{2}|[a-z]{2} [A-Z]{2}`)
	// In an expression that is evidently a message, one word is enough, unless it is the leading error code.
	messageExpr = regexp.MustCompile(`\.Error\b|Sprint\(err|\b([rR]eason|[wW]hy|Obstacle|Warning|WaitsFor|Text)\b`)
	oneWord     = regexp.MustCompile(`^[ ,]*[a-z]{3,}($|[ :,])| [A-Za-z]{3}`)
)

// textSearch is a place that looks for words in a text.
type textSearch struct{ file, text string }

// findSearches goes by the syntax alone, so it does not follow a text through the parameters of a function.
func findSearches(t *testing.T, tree fs.FS) (found []textSearch) {
	files, declared := map[string]*ast.File{}, namedTexts{}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch skip := notProduct.MatchString(name) || name == phrasesFile; {
		case err == nil && skip && d.IsDir():
			return fs.SkipDir
		case err != nil, skip, path.Ext(name) != ".go" && !scriptFile.MatchString(name):
			return err
		}
		source, err := fs.ReadFile(tree, name)
		if err == nil && path.Ext(name) == ".go" {
			files[name], err = parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
			declared.add(files[name])
			return err
		}
		for _, m := range scriptSearch.FindAllStringSubmatch(string(source), -1) {
			if twoWords.MatchString(m[1] + m[2]) {
				found = append(found, textSearch{name, m[1] + m[2]})
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, file := range files {
		for _, text := range declared.searchedIn(file) {
			found = append(found, textSearch{name, strings.TrimSpace(strings.TrimPrefix(text, "-"))})
		}
	}
	return found
}

// namedTexts has the values of constants and variables, by package.name.
type namedTexts map[string]ast.Expr

func (d namedTexts) add(file *ast.File) {
	for n := range ast.Preorder(file) {
		if v, ok := n.(*ast.ValueSpec); ok {
			for i, value := range v.Values {
				d[file.Name.Name+"."+v.Names[i].Name] = value
			}
		}
	}
}

func (d namedTexts) searchedIn(file *ast.File) (texts []string) {
	check := func(e ast.Expr, inMessage bool) {
		for _, text := range d.literals(file.Name.Name, e, 0) {
			if twoWords.MatchString(text) || inMessage && oneWord.MatchString(text) {
				texts = append(texts, text)
			}
		}
	}
	ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
		var compared []ast.Expr
		switch n := n.(type) {
		case *ast.CallExpr:
			if name := types.ExprString(n.Fun); !goSearch.MatchString(name) {
				break
			} else if strings.HasPrefix(name, "regexp.") {
				check(n.Args[0], false)
			} else if len(n.Args) > 1 {
				check(rangedOver(n.Args[1], stack), messageExpr.MatchString(types.ExprString(n.Args[0])))
			}
		case *ast.BinaryExpr:
			if n.Op == token.EQL || n.Op == token.NEQ {
				compared = []ast.Expr{n.X, n.Y}
			}
		case *ast.CaseClause:
			compared = n.List
		}
		for _, e := range compared {
			if _, ok := e.(*ast.BasicLit); ok { // a named value that is compared as a whole is an enumeration
				check(e, false)
			}
		}
		return true
	})
	return texts
}

// rangedOver returns the list of which e is the loop variable, or else e.
func rangedOver(e ast.Expr, stack []ast.Node) ast.Expr {
	for _, n := range slices.Backward(stack) {
		if loop, ok := n.(*ast.RangeStmt); ok && loop.Value != nil && types.ExprString(loop.Value) == types.ExprString(e) {
			if _, computed := loop.X.(*ast.CallExpr); !computed {
				return loop.X
			}
		}
	}
	return e
}

// literals returns the strings from which e is built.
func (d namedTexts) literals(pkg string, e ast.Expr, depth int) (texts []string) {
	if e == nil || depth > 4 {
		return nil
	}
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			if text, _ := strconv.Unquote(n.Value); !strings.Contains(n.Value, "\n") { // otherwise it is a table
				texts = append(texts, text)
			}
		case *ast.Ident:
			texts = append(texts, d.literals(pkg, d[pkg+"."+n.Name], depth+1)...)
		case *ast.SelectorExpr:
			texts = append(texts, d.literals(types.ExprString(n.X), d[types.ExprString(n)], depth+1)...)
			return false
		}
		return true
	})
	return texts
}

package conf

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// Variable returns the name of the environment variable that can supply the value of a Secret
// directive, such as HOLDFAST_REQUIREPASS. The file and the flags take precedence over the variable.
func Variable(directive string) string {
	if directive == "user" { // init scripts already use HOLDFAST_USER for the Unix account
		directive = "acl-users"
	}
	return "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(shortKey(directive), "-", "_"))
}

func variablePlace(directive string) Place { return Place{File: "$" + Variable(directive)} }

// plainVariables are the directives that have a variable although they are no secrets.
var plainVariables = []string{
	"availability-zone", // earlier releases refuse its flag, and a pod's label cannot reach a file
	"backup-recipients", // ignoring the variable would leave the backup unencrypted
	"password-file",     // the usual way to pass a Docker secret
	"join-file",
}

// environment returns the secret settings that come from environment variables. They are applied
// before the file's own settings whenever the file is parsed. To CONFIG REWRITE, the file thus appears
// to contain these secrets already, so they are not written into it.
func environment(part Part) (all []setting) {
	for _, d := range Directives(part) {
		if !d.Has(Secret) && !slices.Contains(plainVariables, d.Name) || isMonitorKey(d) {
			continue
		}
		if os.Getenv(Variable(d.Name)) != "" {
			all = append(all, setting{at: variablePlace(d.Name), syntax: inLines, key: d.Name, words: []string{secretInEnvironment(d.Name)}})
		}
	}
	return all
}

// overridesFileVariable reports whether the file or a flag sets a secret whose file comes from a variable.
func (v validator) overridesFileVariable(secret string) bool {
	return v.at(secret+"-file", "") == variablePlace(secret+"-file") && v.at(secret, "") != variablePlace(secret)
}

// secretFileVariables refuses a variable such as HOLDFAST_REQUIREPASS_FILE. Many images read a secret from the file that
// such a variable names, so ignoring it would leave a port open unnoticed.
func (v validator) secretFileVariables() {
	for _, d := range Directives(v.part) {
		name := Variable(d.Name)
		if !d.Has(Secret) || slices.Contains(plainVariables, d.Name+"-file") {
			continue
		}
		if os.Getenv(name+"_FILE") != "" && os.Getenv(name) == "" {
			v.problems.add(Place{File: "$" + name + "_FILE"}, "", fmt.Errorf("this variable is not supported: put the secret itself into %s", name))
		}
	}
}

// secretInEnvironment returns the value of a directive's variable. One that was filled from a file may begin
// with that file's byte-order mark.
func secretInEnvironment(directive string) string {
	return strings.TrimPrefix(os.Getenv(Variable(directive)), byteOrderMark)
}

// namesSecret matches text that may contain the name of a Secret directive, even a misspelled one. Errors do not quote
// what follows such a name.
var namesSecret = regexp.MustCompile(`(?i)pas|auth|user|requir|join|recip|age-secret`).MatchString

// withoutSecret makes a word of the configuration safe to quote in an error. For example,
// "requirepass=x" becomes "requirepass=…", and a URL loses its login and its parameters, which can be keys.
func withoutSecret(word string) string {
	if i := strings.IndexAny(word, "=: \t\"'"); i >= 0 && namesSecret(word[:i]) {
		return word[:i+1] + "…"
	}
	return secretTail.ReplaceAllString(HideURLPasswords(word), "${1}…")
}

var (
	urlLogin   = regexp.MustCompile(`://\S*@`)
	secretTail = regexp.MustCompile(`(?i)(://[^\s?]*\?|age-secret-key-)\S+`)
)

// HideURLPasswords removes the user and password from each URL in text. People give a URL where an address
// is expected, and the error then quotes it.
func HideURLPasswords(text string) string { return urlLogin.ReplaceAllString(text, "://…@") }

// syntaxMessage returns the TOML parser's message about a line, unless it could quote a password.
func syntaxMessage(message, key, data string, line int) string {
	if lines := strings.Split(data, "\n"); 0 < line && line <= len(lines) {
		name, _, _ := strings.Cut(lines[line-1], "=")
		key += " " + name
		message = cmp.Or(syntaxAdvice(lines[line-1]), message)
	}
	if namesSecret(key) && !strings.Contains(message, "already been defined") {
		return `invalid syntax (the line may hold a password, and is not shown): write key = "value", or key = 'value' if the value has a backslash`
	}
	return message
}

var (
	namesPassword   = regexp.MustCompile(`(?i)(pass|password|masterauth|primaryauth)$`).MatchString
	hasPasswordRule = regexp.MustCompile(`\s["']?(>\S|#[0-9a-f]{64})`).MatchString
)

// isPassword reports whether the value of a directive contains a password or the hash of one.
func isPassword(key, value string) bool {
	if strings.EqualFold(key, "user") {
		return hasPasswordRule(value)
	}
	if strings.EqualFold(key, "join") { // a proxy's is a token, and a sentinel's an address
		return strings.HasPrefix(value, "hf1_")
	}
	return value != "" && namesPassword(key)
}

// holdsSecret reports whether the text of a configuration or ACL file has a password or the hash of one.
func holdsSecret(text string) bool {
	var doc map[string]any
	if _, err := toml.Decode(text, &doc); err == nil {
		return tomlHoldsSecret("", doc)
	}
	for line := range strings.Lines(text) {
		words, ok := SplitArgs(line)
		if !ok { // a quote has no meaning in an ACL file
			words = strings.Fields(line)
		}
		if len(words) > 2 && strings.EqualFold(words[0], "sentinel") {
			words = words[1:]
		}
		if len(words) > 1 && !strings.HasPrefix(words[0], "#") && isPassword(words[0], strings.Join(words[1:], " ")) {
			return true
		}
	}
	return false
}

// tomlHoldsSecret is holdsSecret for the decoded value of a TOML key.
func tomlHoldsSecret(key string, value any) bool {
	switch v := value.(type) {
	case map[string]any:
		for key, value := range v {
			if tomlHoldsSecret(key, value) {
				return true
			}
		}
		return false
	case []map[string]any:
		return slices.ContainsFunc(v, func(table map[string]any) bool { return tomlHoldsSecret(key, table) })
	case []any:
		return slices.ContainsFunc(v, func(element any) bool { return tomlHoldsSecret(key, element) })
	}
	return isPassword(key, fmt.Sprint(value))
}

const readableByAll = 0o004

// modeFor returns the permissions for a file that is rewritten with text. If text contains a password
// and the file is world-readable, only the owner keeps access. Otherwise mode is unchanged, including
// its group permissions.
func modeFor(text string, mode os.FileMode) os.FileMode {
	if mode&readableByAll != 0 && holdsSecret(text) {
		return mode &^ 0o077
	}
	return mode
}

// ExposedSecrets returns a warning for each file of the configuration that holds a password and that everybody can read.
func (s *Settings[C]) ExposedSecrets() (warnings []string) {
	files := slices.Clone(s.secretFiles)
	if name, _ := s.Value("aclfile"); name != "" {
		dir, _ := s.Value("dir")
		name = inDir(dir, name)
		if text, _ := ReadText(inDir(s.workDir, name)); holdsSecret(text) { // the component reports an unreadable file
			files = append(files, name)
		}
	}
	for _, file := range slices.Compact(slices.Sorted(slices.Values(files))) {
		if info, err := os.Stat(inDir(s.workDir, file)); err == nil && info.Mode()&readableByAll != 0 {
			warnings = append(warnings, fmt.Sprintf("%s holds a password, and its permissions let every user read it: run chmod o-r %[1]s", file))
		}
	}
	if file, _ := s.Value("tls-group-ca"); file != "" {
		if info, err := os.Stat(inDir(s.workDir, file)); err == nil && info.Mode()&readableByAll != 0 {
			warnings = append(warnings, fmt.Sprintf("%s holds the CA's key, and its permissions let every user read it: run chmod o-r %[1]s", file))
		}
	}
	return warnings
}

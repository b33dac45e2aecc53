package operations

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// drawnLogin is a user and a password that a file or a command has once given it.
type drawnLogin struct{ name, password string }

func (l drawnLogin) hash() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(l.password))) }

// check waits until everything agrees with the model at once. The logins are also tried last, because a wrong
// change may take a moment to arrive.
func (g *userGroup) check() {
	harness.Await(g.t, 10*time.Second, "the users follow the rule", func() error {
		for _, check := range []func() error{g.checkLogins, g.checkRights, g.checkFiles, g.checkNotices, g.checkOrigins, g.checkLogins} {
			if err := check(); err != nil {
				harness.Sleep(100)
				return fmt.Errorf("%w\n%s", err, g.describe())
			}
		}
		return nil
	})
}

func (g *userGroup) describe() string {
	text := fmt.Sprintf("The model of seed %d has in force %v, and leaves open %v.\n", *settingsSeed, g.rule.inForce(), g.open)
	for name, h := range g.rule.held {
		text += fmt.Sprintf("%s: %+v\n", name, *h)
	}
	for _, m := range g.all {
		text += fmt.Sprintf("%s: %+v\n", m.host, *m.userFiles)
	}
	return text
}

func (g *userGroup) checkLogins() error {
	inForce := g.rule.inForce()
	inForce["default"] += " " + ruledPassword
	status := ""
	for _, m := range g.running() {
		for _, l := range g.logins {
			v, err := harness.Do(g.t, 5*time.Second, m.addr("proxy"), "AUTH", l.name, l.password)
			if err != nil && !strings.HasPrefix(v.Text, "WRONGPASS") {
				return fmt.Errorf("%s does not answer a login: %w", m.host, err)
			}
			if (err == nil) == logsIn(inForce[l.name], l.password) {
				continue
			}
			if h := g.rule.held[l.name]; h != nil && h.doubtful && hasPassword(g.rule.inFiles(l.name), l.password) {
				continue
			}
			if status == "" {
				status, _ = m.tool("status")
			}
			if !g.open[l.name] || !hasNotice(status, "", l.name) {
				return fmt.Errorf("wrong login: AUTH %s %s at %s answers %s\n%s", l.name, l.password, m.host, v.Text, status)
			}
		}
	}
	return nil
}

// hasNotice reports whether the output of status has a notice of that kind with all the words.
func hasNotice(status, kind string, words ...string) bool {
	for line := range strings.Lines(status) {
		reporters, text, _ := strings.Cut(line, ": ")
		if strings.Contains(reporters, "notice ("+kind) && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) }) {
			return true
		}
	}
	return false
}

// checkNotices requires exactly the promised notices.
func (g *userGroup) checkNotices() error {
	said, status := g.asked().tool("status")
	if status != 0 && g.down() == nil {
		return fmt.Errorf("status exits with %d:\n%s", status, said)
	}
	err := g.checkSecrets(said)
	want := func(wanted bool, kind string, words ...string) {
		if hasNotice(said, kind, words...) != wanted {
			err = fmt.Errorf("a notice %s with %q is wanted: %v\n%s", kind, words, wanted, said)
		}
	}
	want(false, "users-unknown")
	for _, name := range ruledUsers {
		if g.open[name] {
			continue
		}
		notices := g.rule.notices(name)
		for kind, wanted := range notices {
			want(wanted, kind, name)
		}
		for _, m := range g.all {
			want(g.rule.overrides(m.userFiles, name), "not-in-force", name, m.addr("node"))
			alone := !slices.ContainsFunc(g.all, func(other *userMachine) bool { return other != m && other.read[name] == m.read[name] })
			if notices["users-differ"] && alone {
				want(true, "users-differ", name, m.addr("node"))
			}
			if notices["users-differ"] && alone && m.read[name] != "" && m.generated == nil {
				want(true, "users-differ", name, filepath.Base(g.usersPath(m))+" at "+m.addr("node"))
			}
		}
		if passwords := g.rule.inForce()[name]; name == "default" {
			want(passwords != "" && passwords != noPassword, "old-password")
		}
	}
	return err
}

// checkOrigins compares the table of users that `holdfast config` prints.
func (g *userGroup) checkOrigins() error {
	said, _ := g.asked().tool("config")
	_, table, _ := strings.Cut("\n"+said, "\nUSER ")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, name := range drawnUsers {
		rows := slices.DeleteFunc(strings.Split(table, "\n"), func(row string) bool { return !strings.HasPrefix(row, name+" ") })
		want := g.rule.origin(name)
		if !g.open[name] && ((len(rows) == 0) != (want == "") || slices.ContainsFunc(rows, func(row string) bool { return !strings.Contains(row, "  "+want) })) {
			return fmt.Errorf("the origin of %s should be %q:\nUSER %s", name, want, table)
		}
	}
	return g.checkSecrets(said)
}

func (g *userGroup) checkSecrets(said string) error {
	for _, l := range g.logins {
		if strings.Contains(said, l.password) || strings.Contains(said, l.hash()[:16]) {
			return fmt.Errorf("the output reveals %s:\n%s", l.password, said)
		}
	}
	return nil
}

// checkFiles requires that the ACL files have what the operator or a save has last written.
func (g *userGroup) checkFiles() error {
	for _, m := range g.running() {
		if !g.aclFile || m.spoiled {
			continue
		}
		if got := g.onDisk(g.usersPath(m)); !maps.Equal(got, m.file) {
			return fmt.Errorf("the ACL file of %s has %v, want %v", m.host, got, m.file)
		}
	}
	return nil
}

var userLine = regexp.MustCompile(`\w+ (on|off) [^"'\n]*`)

// onDisk returns the users of an ACL file or a configuration file.
func (g *userGroup) onDisk(path string) accounts {
	text, err := os.ReadFile(path)
	g.must(err)
	all := accounts{}
	for _, line := range userLine.FindAllString(string(text), -1) {
		words := strings.Fields(line)
		if words[0] == "default" && slices.Contains(words, "nopass") {
			continue
		}
		all[words[0]] = noPassword
		for _, l := range g.logins {
			if slices.Contains(words, ">"+l.password) || slices.Contains(words, "#"+l.hash()) {
				all[words[0]] = joinPasswords(all[words[0]], l.password)
			}
		}
		for rule, word := range map[string]string{"off": isOff, "-@write": isReadOnly, "~own:*": isConfined} {
			all[words[0]] = withWord(all[words[0]], word, slices.Contains(words, rule))
		}
	}
	return all
}

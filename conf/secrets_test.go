package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPasswordSources(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOLDFAST_PASSWORD", "env")
	t.Setenv("HOLDFAST_MASTERAUTH", "env")
	write(t, "two", "\ufeffnew one\r\n\r\nold\r\n")
	write(t, "empty", "\n")
	for text, want := range map[string]string{
		``:                                      "env",
		`password = 'a "b'`:                     `a "b`,
		`password = ["a b", "c"]`:               "a b|c",
		`password-file = "two"`:                 "new one|old",
		`password-file = "empty"`:               "empty is empty: write the password into its first line",
		`password-file = "none"`:                "no such file or directory",
		"password-file = 'two'\npassword = 'a'": "remove one of them",
	} {
		write(t, "node.toml", text+"\n")
		s, err := Load[NodeConfig]("node.toml", nil)
		if err != nil {
			if !strings.HasSuffix(err.Error(), want) {
				t.Errorf("%s: %v, want %s", text, err, want)
			}
			continue
		}
		equal(t, text, strings.Join(s.Config().Passwords, "|"), want)
		equal(t, "masterauth", s.Config().MasterAuth, "env")
		equal(t, "CONFIG GET password", len(s.Get("password")), 0)
		if err := s.Rewrite(false); err != nil {
			t.Fatal(err)
		}
		after, _ := os.ReadFile("node.toml")
		equal(t, "the rewritten file", string(after), text+"\n")
	}
}

func TestPasswordVariableIsNotLost(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ variable, text, flag, want string }{
		{"\ufeffenv\r\n", "", "", "[env]"},
		{" \n", "", "", "is blank"},
		{"\ufeff", "", "", "is blank"},
		{"env", `password = ""`, "", "would override HOLDFAST_PASSWORD"},
		{"env", `password = []`, "", "would override HOLDFAST_PASSWORD"},
		{"env", "", "--password", "[]"},
		{"", `password = []`, "", "[]"},
	} {
		t.Setenv("HOLDFAST_PASSWORD", c.variable)
		write(t, "node.toml", c.text+"\n")
		var flags []string
		if c.flag != "" {
			flags = []string{c.flag, ""}
		}
		s, err := Load[NodeConfig]("node.toml", flags)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.Config().Passwords)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+q: got %s", c, got)
		}
	}
}

func TestPasswordFileVariable(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "secret", "\ufeffone\r\ntwo")
	write(t, "other", "other\n")
	write(t, "empty", "\n")
	t.Setenv("HOLDFAST_PASSWORD", "overridden")
	for _, c := range []struct{ variable, text, want string }{
		{"secret", "", "[one two]"},
		{"secret", `password-file = "other"`, "[other]"},
		{"secret", `password = "a"`, "[a]"},
		{"empty", "", "$HOLDFAST_PASSWORD_FILE: password-file: empty is empty"},
		{"missing", "", "no such file"},
	} {
		t.Setenv("HOLDFAST_PASSWORD_FILE", c.variable)
		write(t, "node.toml", c.text+"\n")
		s, err := Load[NodeConfig]("node.toml", nil)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.Config().Passwords)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+q: got %s", c, got)
		}
	}
}

// A variable that names the file of a secret is used or refused, but never ignored.
func TestNoFileVariableIsIgnored(t *testing.T) {
	loads := map[Part]func() error{
		Node:     func() error { _, err := New[NodeConfig](); return err },
		Sentinel: func() error { _, err := New[SentinelConfig]("--raft.single", "yes"); return err },
		Proxy:    func() error { _, err := New[ProxyConfig]("--master", "127.0.0.1:1"); return err },
	}
	for part, load := range loads {
		for _, d := range Directives(part) {
			if !d.Has(Secret) {
				continue
			}
			name := Variable(d.Name) + "_FILE"
			t.Setenv(name, "missing")
			if err := load(); !strings.Contains(fmt.Sprint(err), name) {
				t.Errorf("%v with %s: %v", part, name, err)
			}
			t.Setenv(name, "")
		}
	}
}

func TestPasswordLinesAddUp(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOLDFAST_PASSWORD", "env")
	const text = "password new\npassword old\n"
	equal(t, "two lines", strings.Join(loadText[NodeConfig](t, "node.conf", text).Passwords, "|"), "new|old")
	equal(t, "a flag", strings.Join(loadText[NodeConfig](t, "node.conf", text, "--password", "flag").Passwords, "|"), "flag")
}

func TestErrorsQuoteNoPassword(t *testing.T) {
	t.Chdir(t.TempDir())
	check := func(input, file string, flags []string) {
		_, node := Load[NodeConfig](file, flags)
		_, sentinel := Load[SentinelConfig](file, flags)
		_, proxy := Load[ProxyConfig](file, flags)
		if strings.HasPrefix(input, "--join") { // a sentinel's is an address, which its errors should quote
			sentinel = nil
		}
		for _, err := range []error{node, sentinel, proxy} {
			if err != nil && strings.Contains(err.Error(), "hush") {
				t.Errorf("%s: %v", input, err)
			}
		}
	}
	for _, d := range Directives(All) {
		if !d.Has(Secret) {
			continue
		}
		for file, forms := range map[string][]string{
			"a.toml": {"K = hush", "K = \"hush", "K hush", "K = [\nhush]", "K = 1hush", `K = "\uhush"`},
			"a.conf": {"K=hush", "K:hush", "K hush hush", "K \"hush", "Kx hush", "sentinel K hush m", "sentinel K=hush m"},
			"":       {"--K=hush", "--K hush hush", "--Kx hush", "--port --K hush", "--port --K=hush", "--bind --K hush", "--save 1 -K hush", "--monitor.m.K=hush", "--monitor.m.K=hush.hush"},
		} {
			for _, form := range forms {
				if input := strings.ReplaceAll(form, "K", shortKey(d.Name)); file == "" {
					check(input, "", strings.Fields(input))
				} else {
					write(t, file, input+"\n")
					check(input, file, nil)
				}
			}
		}
	}
}

func TestFilesWithPasswordsBecomePrivate(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]os.FileMode{
		`requirepass = "a"`: 0o600, "password = [\n'a']": 0o600, "masterauth a": 0o600, `sentinel auth-pass m "a"`: 0o600,
		"user bob on >a": 0o600, "user bob on #" + strings.Repeat("0", 64): 0o600, `requirepass " a"`: 0o600, "requirepass =a": 0o600,
		"password = [ # the first is sent\n'a']": 0o600, "password = '''\na\n'''": 0o600, "'password' = 'a'": 0o600, `password = "'a"`: 0o600,
		"masterauth = [252]": 0o600, `masterauth "'a"`: 0o600, "primaryauth a": 0o600, "[[monitor]]\nauth-pass = 'a'": 0o600,
		`user = ["bob ~a#b >a"]`: 0o600, `user bob ~a"b >a`: 0o600, "port 1\n#requirepass a": 0o644,
		`requirepass = ""`: 0o644, `requirepass ""`: 0o644, `password-file = "f"`: 0o644, "user bob on nopass ~*": 0o644, Sample(Node): 0o644,
	} {
		equal(t, text, modeFor(text, 0o644), want)
		equal(t, text, modeFor(text, 0o640), os.FileMode(0o640))
	}
	write(t, "node.conf", "requirepass a\n")
	s, err := Load[NodeConfig]("node.conf", []string{"--port", "1"})
	if err != nil || os.Chmod("node.conf", 0o644) != nil {
		t.Fatal(err)
	}
	equal(t, "warnings", len(s.ExposedSecrets()), 1)
	if err := s.Rewrite(false); err != nil {
		t.Fatal(err)
	}
	equal(t, "warnings after a rewrite", len(s.ExposedSecrets()), 0)
}

func TestReadableACLFileCausesAWarning(t *testing.T) {
	for text, want := range map[string]int{"user bob on >a\n": 1, "user bob on nopass\n": 0} {
		file := filepath.Join(t.TempDir(), "users.acl")
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o644), os.Chmod(file, 0o644)); err != nil {
			t.Fatal(err)
		}
		s, err := New[NodeConfig]("--dir", filepath.Dir(file), "--aclfile", "users.acl")
		if err != nil {
			t.Fatal(err)
		}
		equal(t, text, len(s.ExposedSecrets()), want)
	}
}

package conf

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// awkwardValues are offered to every directive. Each directive accepts some of them.
var awkwardValues = []string{
	"", " ", " a", "a ", "a b", "#", "a # b", `"`, `'`, `"a"`, `"a b"`, `""`, `"" a`, `\`, `\x41`, `"""`, "a\nport 1", "a\r\nb", "\r", "\t", "\v",
	"\x00", "\x7f", "\xff", "gr\xfcn", "grün", "\u00a0a", "a\u0085", "\u2028", "\ufeff", "\ufffd", "😀", "[a]", "{{a}", "a=b", "--a", "$HOME",
	"true", "yes", "NO", "0", "1", "-1", "007", "777", "65535", "2147483647", "9223372036854775807", "1e2", "0.00001 100", "-0", "1GB", "0%", "7%",
	"1.5s", "1us", "1h", "KEA", "An", "1 0", "+5 01 6 2", "-1 0 1", "replica 1mb 1k 0", "* -::*", "::1", "[::1]:1", "fe80::1%lo 1", "a'b 1", "no one",
	"nosave now", "tlsv1.3 TLSv1.2",
}

// Every value that CONFIG SET accepts is the same after CONFIG REWRITE and a restart, in both syntaxes.
func TestEveryAcceptedValueSurvivesARewrite(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"node.toml", "redis.conf"} {
		tried := map[string]bool{}
		for _, value := range awkwardValues {
			s := Of(Default[NodeConfig]())
			s.file = file
			var accepted []*Directive
			for _, d := range Directives(Node) {
				if d.Type == Port && value != "0" || d.Name == "bind" && len(splitOrNil(value)) < 2 && strings.Trim(value, blanks+`"`) == "" || d.Name == "dbfilename" && value == "" {
					continue // these conflict with other directives: see TestARewriteThatWouldNotLoadIsRefused
				}
				text := value
				if d.Type == Enum {
					text = strings.ToUpper(d.Enum[len(value)%len(d.Enum)])
				}
				if s.Set(true, Pair{d.Name, text}) == nil {
					accepted, tried[d.Name] = append(accepted, d), true
				}
			}
			text, err := s.rewritten("", s.now.Load(), accepted, false)
			if err != nil {
				t.Errorf("%s, %q: %v", file, value, err)
				continue
			}
			restarted := s.read(DecodeText([]byte(text)), nil)
			for _, d := range accepted {
				if got, want := restarted.text(d), s.now.Load().text(d); got != want {
					t.Errorf("%s: %s is %q after a restart, want %q", file, d.Name, got, want)
				}
			}
		}
		for _, d := range Directives(Node) {
			if d.Settable() && !tried[d.Name] {
				t.Errorf("%s accepts none of awkwardValues: add one", d.Name)
			}
		}
	}
}

func mustLoad[C Config](t *testing.T, file string, flags ...string) *Settings[C] {
	t.Helper()
	s, err := Load[C](file, flags)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRewriteOverridesIncludedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "shared.conf", "save 500 7\nreplicaof 127.0.0.1 1\nmasterauth old\nclient-output-buffer-limit normal 1 2 3\n")
	write(t, "shared.toml", "save = '500 7'\nreplicaof = '127.0.0.1 1'\n")
	for _, text := range []string{"include shared.conf\n", "save 9 9\nmasterauth a\ninclude shared.conf", "include shared.toml\nsave 9 9\nreplicaof ::1 2\n"} {
		for _, p := range []Pair{{"save", "20 3"}, {"save", ""}, {"replicaof", ""}, {"replicaof", "::1 3"}, {"masterauth", ""}, {"client-output-buffer-limit", "normal 0 0 0"}} {
			rewritten(t, write(t, "redis.conf", text), text, p)
		}
	}
}

func TestRewriteWithRenamedCommandsInFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	flags := []string{"--include", write(t, "a.conf", "rename-command KEYS ''\n"), "--include", write(t, "b.conf", "hz 30\n"), "--rename-command", "SYNC", "x"}
	s := mustLoad[NodeConfig](t, write(t, "redis.conf", "rename-command DEBUG ''\n"), flags...)
	if err := s.Rewrite(false); err != nil {
		t.Fatal(err)
	}
	c := mustLoad[NodeConfig](t, "redis.conf", flags...).Config()
	equal(t, "rename-command", c.RenameCommands, []Rename{{"DEBUG", ""}, {"KEYS", ""}, {"SYNC", "x"}})
}

func TestIncludePatternSkipsWhatIsNoConfiguration(t *testing.T) {
	dir := t.TempDir() + "/site [1]"
	if err := os.MkdirAll(dir+"/conf.d/..data", 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	write(t, "conf.d/a.conf", "save 500 7\n")
	write(t, "conf.d/.a.conf.swp", "b0VIM\x00\x00\x00")
	if err := os.Symlink("user@host.1", "conf.d/.#a.conf"); err != nil {
		t.Fatal(err)
	}
	rewritten(t, write(t, "redis.conf", "include conf.d/*\n"), "include conf.d/*", Pair{"save", "20 3"})
}

func TestPermissionsAsTOMLInteger(t *testing.T) {
	t.Chdir(t.TempDir())
	for literal, want := range map[string]int{"0": 0, "0o440": 0o440, `"440"`: 0o440, "770": 0o770, "432": 0o660, "440": 0o670} {
		s := mustLoad[NodeConfig](t, write(t, "NODE.TOML", "unixsocketperm = "+literal+" # mode\n"))
		equal(t, literal, s.Config().UnixPerm, want)
		warned := slices.ContainsFunc(s.Warnings(), func(w Warning) bool { return strings.Contains(w.String(), `write "`+literal+`"`) })
		equal(t, "warning about "+literal, warned, literal[0] == '4')
	}
}

// What a sentinel writes has the same meaning at the next start, wherever its group is declared.
func TestSentinelChangesInEveryLayout(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, layout := range [][2]string{
		{"s.conf", "sentinel raft-single yes\nloglevel notice\ninclude group.conf\nsentinel auth-user m u\n"},
		{"s.conf", "sentinel raft-single yes\ninclude group.c*\n"},
		{"s.toml", "LogLevel = 'debug'\nraft = { single = true, members = ['s1=127.0.0.1:5'] } # one\n[[monitor]]\nname = 'm'\nmaster = '[::1]:1'"},
		{"s.toml", "raft.single = true\r\n[[ monitor ]]\r\n\"name\" = \"m\"\r\nMaster = '[::1]:1'\r\n"},
	} {
		write(t, "group.conf", "sentinel monitor m ::1 1 1\nsentinel notification-script m /old\nloglevel debug\n")
		file := write(t, layout[0], layout[1])
		s := mustLoad[SentinelConfig](t, file)
		after := func(changes ...Change) *SentinelConfig {
			if err := s.RewriteFile(file, changes...); err != nil {
				t.Fatalf("%q: %v", layout, err)
			}
			return mustLoad[SentinelConfig](t, file).Config()
		}
		c := after(Change{Key: "monitor.master", Monitor: "m", Text: "127.0.0.1:2"}, Change{Key: "loglevel", Text: "warning"},
			Change{Key: "monitor.notification-script", Monitor: "m", Remove: true}, Change{Key: "raft.members", Text: "s1=127.0.0.1:6"})
		equal(t, layout[1], []string{c.Monitors[0].Master, c.LogLevel, c.Monitors[0].NotificationScript, c.Raft.Advertise},
			[]string{"127.0.0.1:2", "warning", "", "127.0.0.1:6"})
		if s.RewriteFile(file, Change{Key: "monitor.quorum", Monitor: "m", Text: "5"}) == nil {
			t.Errorf("%q: a quorum that prevents the next start was written", layout)
		}
		equal(t, layout[1], len(after(Change{Key: "monitor.name", Monitor: "m", Remove: true}).Monitors), 0)
	}
}

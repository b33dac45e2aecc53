package conf

import (
	"os"
	"strings"
	"testing"
)

// forms are texts as people write them, which a rewrite must not damage.
var forms = map[string][]string{
	"toml": {
		"\ufeffmaxmemory = \"64mb\"\nhz = 20\n",
		"save = [\n\"900 1\",\n# timeout = 5\n\"300 10\",\n]\n",
		"masterauth = \"\"\"\n# timeout = 5\nx\"\"\"\n",
		"masterauth = '''\n# timeout = 5\n# hz = 3'''",
		"hz = 20\r\n# timeout = 0\r\n\r\nmaxmemory = 5\r\n",
		"\"hz\" = 20\n'timeout' = 3 # [x]\n",
		"# timeout = 0 # = \"\nhz = 20 # timeout = 1\n",
		"\t hz=20\n\t# timeout = 9\n",
		"user = [\"a on # x\", # timeout = 4\n]\ntimeout = 7",
		"slaveof = \"a 1\"\nclient-output-buffer-limit = [\"normal 1 2 3\",\n  \"pubsub 4 5 6\"]\n",
		`requirepass = "\"]\\" # ]` + "\nrename-command = ['''CONFIG \"a b\"''']",
		"",
		"\n\n\n",
		"hz = 5\n\n\n# the end",
		"hz = 5\r# timeout = 0\rmaxclients = 7\r",
	},
	"conf": {
		"\ufeffhz 20\n",
		"hz 20\r\ntimeout 3\r\n",
		"  HZ   20\n\ttimeout\t3",
		"requirepass \"a # b\"\nsave 900 1\n# save 3 3\nsave 300 10\n",
		"user a on ~* +@all\nuser b off\nrename-command CONFIG \"a b\"\n",
		"client-output-buffer-limit slave 1 2 3\nclient-output-buffer-limit replica 4 5 6\nslaveof a 1\n",
		"save \"\"\n",
		"'hz' 20\n\"timeout\" 4\n",
		"masterauth 'it\\'s'\nbind 127.0.0.1 -::1 \n",
		"",
		"\n\n# only a comment",
		"# one\rhz 5\rtimeout 4",
	},
}

// Whatever its formatting, a rewritten file loads and matches the running configuration.
func TestARewrittenFileMeansTheSame(t *testing.T) {
	t.Chdir(t.TempDir())
	for ext, all := range forms {
		for _, text := range all {
			for _, c := range []Pair{{"timeout", "77"}, {"maxmemory", "104857600"}, {"hz", "33"}, {"save", "60 5 30 6"}, {"save", ""},
				{"masterauth", "a \"b\" # 'c' \n\t\x01"}, {"client-output-buffer-limit", "pubsub 7 8 9"}, {"requirepass", "# timeout = 1"}, {"replicaof", "b 2"}} {
				rewritten(t, write(t, "file."+ext, text), text, c)
			}
		}
	}
}

func rewritten(t *testing.T, file, text string, c Pair) {
	t.Helper()
	s, err := Load[NodeConfig](file, nil)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	if err := s.Put(c); err != nil {
		t.Fatal(err)
	}
	if err := s.Rewrite(false); err != nil {
		t.Errorf("%q, %s: %v", text, c, err)
		return
	}
	after, _ := os.ReadFile(file)
	again, err := Load[NodeConfig](file, nil)
	if err != nil {
		t.Errorf("%q with %s becomes %q: %v", text, c, after, err)
		return
	}
	became := text + "\n=>\n" + string(after)
	equal(t, became, again.Get("*"), s.Get("*"))
	equal(t, became, again.Config().Users, s.Config().Users)
	equal(t, became, again.Config().RenameCommands, s.Config().RenameCommands)
}

// A value that is valid at run time may be invalid at startup. The rewrite then leaves the file unchanged.
func TestARewriteThatWouldNotLoadIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = "managed yes\n"
	file := write(t, "redis.conf", text)
	s, err := Load[NodeConfig](file, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Set(false, Pair{"tls-replication", "yes"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Rewrite(false); err == nil || !strings.Contains(err.Error(), "redis.conf was not changed") || !strings.Contains(err.Error(), "needs tls-port") {
		t.Error(err)
	}
	if after, _ := os.ReadFile(file); string(after) != text {
		t.Errorf("the file became %q", after)
	}
}

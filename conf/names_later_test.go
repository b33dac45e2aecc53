package conf

import (
	"os"
	"strings"
	"testing"
	"time"
)

// Redis 8 and Valkey files load. Renamed directives take effect, and unsupported ones cause a warning.
func TestFilesOfLaterVersions(t *testing.T) {
	t.Chdir(t.TempDir())
	file := write(t, "valkey.conf", "primaryauth x\nlog-format legacy\nhide-user-data-from-log yes\ncommandlog-execution-slower-than 5\nts-num-threads 3\nimport-mode no\n")
	s, err := Load[NodeConfig](file, nil)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "masterauth", s.Config().MasterAuth, "x")
	equal(t, "log-format", s.Config().LogFormat, "redis")
	equal(t, "slowlog-log-slower-than", s.Config().SlowlogSlowerThan, 5*time.Microsecond)
	var ignored []string
	for _, w := range s.Warnings() {
		ignored = append(ignored, w.Key)
	}
	equal(t, "ignored", ignored, []string{"hide-user-data-from-log", "ts-num-threads"})
	if err := s.Put(Pair{"masterauth", "y"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Rewrite(false); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(file); !strings.HasPrefix(string(text), "masterauth y\n") || strings.Contains(string(text), "primaryauth") {
		t.Errorf("rewritten, the file is\n%s", text)
	}
	if _, err := Load[SentinelConfig](write(t, "sentinel.conf", "sentinel raft-single yes\nsentinel monitor m 127.0.0.1 1 1\n"+
		"sentinel primary-reboot-down-after-period m 5\nhide-user-data-from-log yes\n"), nil); err != nil {
		t.Error(err)
	}
	if _, err := New[ProxyConfig]("--master", "a:1", "--import-mode", "yes"); err == nil {
		t.Error("a proxy, which no file of Redis is for, takes a directive that it does not know")
	}
}

// Unsupported directives cause no warning at their defaults, as in the stock files.
func TestDefaultsOfLaterVersions(t *testing.T) {
	t.Chdir(t.TempDir())
	s, err := Load[NodeConfig](write(t, "redis.conf", "array-slice-size 4096\narray-sparse-kmax 10\narray-sparse-kmin 3\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if w := s.Warnings(); len(w) != 1 || w[0].Key != "array-sparse-kmin" {
		t.Errorf("warnings: %v", w)
	}
}

func TestValuesOfLaterVersions(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"io-threads 200":                      "128",
		"log-format logfmt":                   "redis",
		"maxmemory-policy Volatile-LRM":       "volatile-lru",
		"notify-keyspace-events KoxcS":        "xK",
		"repl-diskless-load flushdb":          "flush-before-load",
		"shutdown-on-sigint safe":             "default",
		"shutdown-on-sigterm failover nosave": "nosave",
	} {
		file := write(t, "redis.conf", line+"\n")
		name, value, _ := strings.Cut(line, " ")
		s, err := Load[NodeConfig](file, nil)
		if err != nil {
			t.Fatal(err)
		}
		if w := s.Warnings(); len(w) == 0 || !strings.Contains(w[0].Why, value) {
			t.Errorf("%s: warnings: %v", line, w)
		}
		if s.Set(true, Pair{name, value}) == nil {
			t.Errorf("CONFIG SET accepts %s", line)
		}
		if err := s.Rewrite(false); err != nil {
			t.Fatal(err)
		}
		if s, err = Load[NodeConfig](file, nil); err != nil {
			t.Fatal(err)
		}
		got, _ := s.Value(name)
		equal(t, line, got, want)
		if _, err := CheckSetting(name, value+"?"); err == nil {
			t.Errorf("a typing error in %s is accepted", line)
		}
	}
}

// Earlier releases ignored availability-zone, so no value in a redis.conf may stop the upgraded node.
func TestZoneOfAnEarlierRelease(t *testing.T) {
	t.Chdir(t.TempDir())
	for value, want := range map[string]string{`"eu west, 1"`: "eu west, 1", "eu west": "", `"a\nb"`: "", "z\xfcrich": "", strings.Repeat("a", 129): ""} {
		s, err := Load[NodeConfig](write(t, "redis.conf", "availability-zone "+value+"\n"), nil)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, value, s.Config().Zone, want)
		equal(t, "a warning about "+value, len(s.Warnings()) == 1, want == "")
	}
}

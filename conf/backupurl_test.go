package conf

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestBackupURLsAsPeopleWriteThem(t *testing.T) {
	at := func(endpoint string) BackupLocation { return BackupLocation{Bucket: "bucket", Endpoint: endpoint} }
	for text, want := range map[string]BackupLocation{
		"s3://bucket":              {Bucket: "bucket"},
		" S3://bucket/?\n":         {Bucket: "bucket"},
		"s3://my.bucket/a":         {Bucket: "my.bucket", Prefix: "a/"},
		"s3://bucket//a//b/":       {Bucket: "bucket", Prefix: "a/b/"},
		"s3://bucket/a%20b c+d@e#": {Bucket: "bucket", Prefix: "a b c+d@e#/"},
		"s3://bucket/env=prod":     {Bucket: "bucket", Prefix: "env=prod/"},

		"s3://bucket?endpoint=s3.example.com":               at("https://s3.example.com"),
		"s3://bucket?endpoint=minio:9000/":                  at("https://minio:9000"),
		"s3://bucket/?endpoint=HTTP://Minio:9000/&":         at("http://minio:9000"),
		"s3://bucket?endpoint=http%3A%2F%2F127.0.0.1%3A900": at("http://127.0.0.1:900"),
		"s3://bucket?endpoint=https://[::1]:9000":           at("https://[::1]:9000"),

		"s3://bucket?region=auto&path-style=no&ca-file=/a+b.pem": {Bucket: "bucket", Region: "auto", PathStyle: new(false), CAFile: "/a+b.pem"},

		"file:///mnt/backup/":      {Dir: "/mnt/backup"},
		"file:/mnt/backup":         {Dir: "/mnt/backup"},
		"file://localhost/mnt":     {Dir: "/mnt"},
		"file:///a%20b/c d%3F/e@f": {Dir: "/a b/c d?/e@f"},
		"file:///100%":             {Dir: "/100%"},
		"file://backup":            {Dir: "backup"},
		"/mnt/a%20b?":              {Dir: "/mnt/a%20b?"},
		"./backup":                 {Dir: "backup"},
	} {
		got, err := ParseBackupURL(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
		}
		equal(t, text, got, want)
	}
}

// A node refuses each of these in every syntax, says why, and never shows the key.
func TestWrongBackupURLs(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"s3://":                                   "name of a bucket",
		"s3://a_b_/x":                             "name of a bucket",
		"s3://minio:9000/bucket":                  "the server is a parameter",
		"s3://s3.amazonaws.com/bucket":            "the server is a parameter",
		"s3://bucket/a/../b":                      "the prefix cannot",
		"s3://bucket/a&endpoint=host":             "follow a question mark",
		"s3://bucket?endpiont=host":               "unknown parameter endpiont: the parameters are endpoint,",
		"s3://bucket?s3ForcePathStyle=true":       "path-style",
		"s3://bucket?insecure=true":               "the parameters are endpoint, region",
		"s3://bucket?endpoint=":                   "has no value",
		"s3://bucket?region=a&region=b":           "given twice",
		"s3://bucket?region=a?endpoint=b":         "separate parameters with &",
		"s3://bucket?endpoint=host?region=b":      "separate parameters with &",
		"s3://bucket?endpoint=https://host/path":  "without a bucket or path",
		"s3://bucket?endpoint=ftp://host":         "an endpoint is",
		"s3://bucket?endpoint=host:99999":         "an endpoint is",
		"s3://bucket?endpoint=http://":            "an endpoint is",
		"s3://bucket?path-style=maybe":            "true or false",
		"s3://bucket?ca-file=ca.pem":              "absolute path",
		"s3://id:hush@bucket":                     "keys do not belong",
		"s3://id:hush/hush?hush@bucket/a":         "keys do not belong",
		"s3://bucket?endpoint=http://id:hush@h":   "keys do not belong",
		"s3://bucket?endpoint=id:hush%40h":        "keys do not belong",
		"s3://bucket?AccessKey=id&SecretKey=hush": "keys do not belong",
		"s3://bucket?sk=hush":                     "unknown parameter sk",
		"https://id:hush@host/bucket":             "https:// is not supported",
		"gs://bucket":                             "endpoint=https://storage.googleapis.com",
		"://id:hush@bucket":                       "does not begin with a scheme",
		"file://id:hush@host/a":                   "no user or host",
		"file:///a?key=hush":                      "no parameters",
		"file://":                                 "names no directory",
		"file://mnt/backup":                       "three slashes",
		"id:hush@bucket/prefix":                   "three slashes",
	} {
		write(t, "n.toml", fmt.Sprintf("backup-url = %q", text))
		write(t, "n.conf", "backup-url "+text)
		for file, flags := range map[string][]string{"n.toml": nil, "n.conf": nil, "": {"--backup-url", text}} {
			_, err := Load[NodeConfig](file, flags)
			if got := fmt.Sprint(err); !strings.Contains(got, "backup-url: ") || !strings.Contains(got, want) || strings.Contains(got, "hush") {
				t.Errorf("%s in %q: got %v, want %q", text, file, err, want)
			}
		}
	}
}

func TestMisplacedBackupURLShowsNoKey(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, url := range []string{"s3://id:hush@bucket", "s3://bucket?secret=hush"} {
		for _, form := range []string{"backup-url=%s", "backup-url = %s", "backup-url: %s", "backup_url %s", `backup-url "%s`, "%s"} {
			line := fmt.Sprintf(form, url)
			write(t, "n.toml", line)
			write(t, "n.conf", line)
			for file, flags := range map[string][]string{"n.toml": nil, "n.conf": nil, "": {"--" + line}} {
				if _, err := Load[NodeConfig](file, flags); err == nil || strings.Contains(err.Error(), "hush") {
					t.Errorf("%s in %q: %v", line, file, err)
				}
			}
		}
	}
}

func TestBackupInTheNodesOwnDir(t *testing.T) {
	if _, err := New[NodeConfig]("--dir", "/data/", "--backup-url", "file:///data"); !strings.Contains(fmt.Sprint(err), "own dir") {
		t.Errorf("got %v", err)
	}
	for url, warnings := range map[string]int{"file:///data/backup": 1, "/data/a/b": 1, "file:///data2": 0, "file:///": 0, "s3://data": 0} {
		s, err := New[NodeConfig]("--dir", "/data", "--backup-url", url)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, url, len(s.Warnings()), warnings)
	}
}

func TestLongDurationsHaveDaysAndNeedAUnit(t *testing.T) {
	const day = 24 * time.Hour
	retention := Lookup(Node, "backup-retention")
	for text, want := range map[string]time.Duration{"0": 0, "0d": 0, "90s": 90 * time.Second, "7d": 7 * day, "1.5d": day * 3 / 2, "2w1d12h": 15*day + day/2} {
		if got, err := retention.Parse(text, nil); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"7", "604800", "", "d", "-1d", "1.2.3d", "7days", "1d12", "999999999d"} {
		if got, err := retention.Parse(text, nil); !errors.Is(err, errLongDuration) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

// A client that could change the store could send the data, or a file's keys, anywhere.
func TestClientsCannotRedirectTheBackup(t *testing.T) {
	s := Of(Default[NodeConfig]())
	for _, pair := range []Pair{{"backup-url", "file:///tmp"}, {"backup-credentials", "instance"}, {"backup-recipients", "age1"}} {
		if err := s.Set(true, pair); !errors.Is(err, ErrImmutable) {
			t.Errorf("%s: %v", pair.Name, err)
		}
	}
}

// Releases without a backup refuse a file that names its directives.
func TestRewriteAddsNoBackupDirective(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, file := range []string{"n.toml", "n.conf"} {
		write(t, file, "")
		s, err := Load[NodeConfig](file, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(s.Set(false, Pair{"hz", "20"}, Pair{"backup-retention", "7d"}), s.Rewrite(false))
		if text, _ := os.ReadFile(file); err != nil || !strings.Contains(string(text), "hz") || strings.Contains(string(text), "backup") {
			t.Errorf("%s: %v:\n%s", file, err, text)
		}
	}
}

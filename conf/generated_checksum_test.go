package conf

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

func TestOnlyDamageFailsTheChecksumOfAGeneratedFile(t *testing.T) {
	changed := func(text string) []byte { return []byte(strings.Replace(text, "port = 2", "port = 3", 1)) }
	for name, c := range map[string]struct {
		edit func(file, text string) error
		want error
	}{
		"a bit flips":        {func(file, text string) error { return os.WriteFile(file, changed(text), 0) }, ErrDamaged},
		"0.4.0 rewrites it":  {func(file, text string) error { return WriteAtomic(file, changed(text), 0o600) }, nil},
		"a line is appended": {func(file, text string) error { return os.WriteFile(file, []byte(text+"hz = 5\n"), 0) }, nil},
		"a disk garbles a byte": {func(file, text string) error {
			return errors.Join(os.WriteFile(file, []byte(strings.Replace(text, "port = 2", "port = 5", 1)), 0), os.Chtimes(file, time.Time{}, time.Unix(1, 0)))
		}, ErrDamaged},
		"an edit deletes the checksum": {func(file, text string) error {
			return os.WriteFile(file, changed(generatedChecksum.ReplaceAllString(text, "$1")), 0)
		}, nil},
	} {
		file := filepath.Join(t.TempDir(), "node.toml")
		write(t, file, generatedHeader+"\nport = 2\n")
		added := ProtectGenerated(file)
		text, err := os.ReadFile(file)
		if err := errors.Join(added, err, c.edit(file, string(text))); err != nil {
			t.Fatal(err)
		}
		for _, err := range []error{ProtectGenerated(file), Rewrite(file, Node, Change{Key: "hz", Text: "7"})} {
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// No text makes a reader or an editor panic or loop. These files have no checksum that would stop them first.
func TestDamagedTextIsScannedToItsEnd(t *testing.T) {
	for name, text := range map[string]string{
		"s.toml": "bind = [\"a\", 'b'] # c\nraft = { id = \"a\\\"\" }\n\"dir\" = '''\nd'''\n" + maskPrefix +
			"user = [\"\"\"u on\"\"\",\n]\nunixsocketperm = 440\n[[monitor]]\nname = \"m\"\nmaster = \"a:1\"\n",
		"s.conf": "bind a 'b' \"\\x63\\n\"\n# c\nuser u on (+get ~k)\nsentinel raft-id a\nsentinel monitor m a 1 2\n",
	} {
		file := filepath.Join(t.TempDir(), name)
		write(t, file, text)
		changes := []Change{{Key: "raft.id", Text: "b"}, {Key: "port", Text: "1"}, {Key: "bind", Remove: true},
			{Key: "monitor.master", Monitor: "n", Text: "b:1"}, {Key: "monitor.name", Monitor: "m", Remove: true}}
		testkit.EachDamage(t, file, func(damage string) {
			_, _ = Preview[SentinelConfig](file, changes...)
			text, _ := ReadText(file)
			for _, c := range changes {
				editTOML(text, Lookup(Sentinel, c.Key), c)
			}
			if _, err := edit(file, text, Sentinel, changes); name == "s.toml" && (err == nil) != (new(reader).decodeTOML(file, unmasked(text)) != nil) {
				t.Errorf("%s: only invalid TOML must be refused: %v", damage, err)
			}
		})
	}
}

package encryption

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newKey() (key *age.X25519Identity, public string) {
	key = must(age.GenerateX25519Identity())
	return key, key.Recipient().String()
}

func encrypt(t *testing.T, public ...string) []byte {
	var object bytes.Buffer
	if err := must(ParseRecipients(public)).Encrypt(&object, []byte("note"), func(w io.Writer) error {
		_, err := io.WriteString(w, "content")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return object.Bytes()
}

func TestAgeOpensAnObjectWithEachKey(t *testing.T) {
	a, publicA := newKey()
	b, publicB := newKey()
	object := encrypt(t, publicA, publicB)
	for _, key := range []age.Identity{a, b} {
		if got := must(io.ReadAll(must(age.Decrypt(bytes.NewReader(object), key)))); string(got) != "content" {
			t.Errorf("age reads %q", got)
		}
	}
}

func TestDamageIsNoWrongKeyAndChangesNoLabel(t *testing.T) {
	key, public := newKey()
	object := encrypt(t, public)
	for i := range object {
		flipped := bytes.Clone(object)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, object[:i]} {
			in, label, err := Identities{public: key}.Decrypt(bytes.NewReader(damaged))
			if err == nil {
				_, err = io.ReadAll(in)
			}
			if err == nil && label.Recipients != "" || errors.Is(err, ErrKey) {
				t.Errorf("damage at byte %d: %v", i, err)
			}
			_, label, err = Identities{}.Decrypt(bytes.NewReader(damaged))
			if errors.Is(err, ErrKey) && (label.Recipients != public || string(label.Note) != "note") {
				t.Errorf("damage at byte %d gives the label %q", i, label)
			}
		}
	}
}

func TestBadRecipientsAreNotQuoted(t *testing.T) {
	key, public := newKey()
	for word, want := range map[string]string{
		key.String(): "is a private key", strings.ToLower(key.String()): "is a private key", key.String()[3:]: "mistyped",
		public[:61]: "mistyped", "/etc/holdfast/keys.txt": "mistyped", "ssh-ed25519": "not an X25519",
	} {
		if _, err := ParseRecipients([]string{public, word}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), word) {
			t.Errorf("%s: %v, want %q", word, err, want)
		}
	}
}

func TestIdentityFiles(t *testing.T) {
	key, public := newKey()
	private, file := key.String(), filepath.Join(t.TempDir(), "key")
	for text, refusal := range map[string]string{
		"# public key: " + public + "\n" + private + "\n":                      "",
		"\ufeff  " + private + " \r\n":                                         "",
		"\xff\xfe" + strings.Join(strings.Split(private, ""), "\x00") + "\x00": "",
		`KEY="` + strings.ToLower(private) + `"`:                               "",
		private + private:                                                      "",
		private[:70]:                                                           "mistyped",
		public:                                                                 "has no private key",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var keys Identities
		err := keys.ReadFiles([]string{file})
		if refusal == "" && keys[public] == nil || refusal != "" && (err == nil || !strings.Contains(err.Error(), refusal)) {
			t.Errorf("%q: %v, want %q", text, err, refusal)
		}
	}
	if err := new(Identities).ReadFiles([]string{private}); err == nil || strings.Contains(err.Error(), private) {
		t.Errorf("a key in place of a file: %v", err)
	}
}

func TestAcceptedRecipientsCanDecrypt(t *testing.T) {
	key, public := newKey()
	words := []string{public, public} // a repeated key counts once
	for len(words) <= maxRecipients {
		_, other := newKey()
		words = append(words, other)
	}
	if _, _, err := (Identities{public: key}).Decrypt(bytes.NewReader(encrypt(t, words...))); err != nil {
		t.Error(err)
	}
	_, extra := newKey()
	if _, err := ParseRecipients(append(words, extra)); err == nil || !strings.Contains(err.Error(), "at most 1023") {
		t.Errorf("one key too many: %v", err)
	}
}

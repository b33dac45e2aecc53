package encryption

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"filippo.io/age"

	"holdfast/conf"
)

// ErrKey is wrapped by the error for an object with an intact Label that names none of the Identities.
var ErrKey = errors.New("it is encrypted")

var privateKey = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1\w{20,58}`)

// Identities are private keys, by their public keys.
type Identities map[string]age.Identity

// ReadFiles sets ids to the private keys in the files, and ignores the text around them. Its errors quote no key.
func (ids *Identities) ReadFiles(files []string) error {
	*ids = Identities{}
	for _, file := range files {
		if privateKey.MatchString(file) {
			return errors.New("the identity must be the name of a file, not the private key itself")
		}
		text, err := conf.ReadText(file)
		if err != nil {
			return fmt.Errorf("cannot read the identity: %w", err)
		}
		words := privateKey.FindAllString(text, -1)
		if words == nil {
			return fmt.Errorf("%s has no private key, AGE-SECRET-KEY-1…: give the file from age-keygen, without a passphrase", file)
		}
		for i, word := range words {
			key, err := age.ParseX25519Identity(strings.ToUpper(word))
			if err != nil {
				return fmt.Errorf("private key %d in %s is mistyped, or is not an X25519 key", i+1, file)
			}
			(*ids)[key.Recipient().String()] = key
		}
	}
	return nil
}

// magic begins every encrypted object.
const magic = "age-encryption.org/"

// IsEncrypted reports whether a file is in age's format.
func IsEncrypted(file io.ReaderAt) bool {
	head := make([]byte, len(magic))
	_, err := file.ReadAt(head, 0)
	return err == nil && string(head) == magic
}

// Decrypt returns the content of an object, which need not be encrypted. The Label is valid with ErrKey too.
func (ids Identities) Decrypt(object io.Reader) (io.Reader, Label, error) {
	in, u := bufio.NewReader(object), unwrapper{keys: ids}
	if head, err := in.Peek(len(magic)); string(head) != magic {
		return in, Label{}, err
	}
	content, err := age.Decrypt(in, &u)
	if err != nil && !errors.Is(err, ErrKey) { // age's own error would blame the key for a damaged stanza
		err = errors.New("its encryption header is invalid")
	}
	return content, u.Label, err
}

// unwrapper reads an object's Label, and chooses the key by it.
type unwrapper struct {
	Label
	keys Identities
}

// Unwrap implements age.Identity.
func (u *unwrapper) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	s := stanzas[0] // age refuses a header without one
	if len(s.Args) != 2 || s.Args[1] != (Label{s.Args[0], s.Body}).checksum() {
		return nil, age.ErrIncorrectIdentity
	}
	u.Label = Label{s.Args[0], s.Body}
	for public := range strings.SplitSeq(u.Recipients, ",") {
		if key := u.keys[public]; key != nil {
			return key.Unwrap(stanzas)
		}
	}
	given := "the wrong key"
	if len(u.keys) == 0 {
		given = "no key"
	}
	return nil, fmt.Errorf("%w, and %s was given: add --identity with the private key of %s", ErrKey, given, strings.ReplaceAll(u.Recipients, ",", " or "))
}

// Package encryption encrypts the objects of a backup with public keys, in the format of age. It does not prove who
// wrote an object: whoever has a public key can encrypt.
package encryption

import (
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
)

// Label is the part of an object that can be read without a key. It is a stanza of age's header, which age skips.
type Label struct {
	Recipients string // the public keys, sorted and separated by commas; empty if the object is not encrypted
	Note       []byte
}

// Wrap implements age.Recipient. The stanza has its own checksum, because age's needs a private key.
func (l Label) Wrap([]byte) ([]*age.Stanza, error) {
	return []*age.Stanza{{Type: "holdfast", Args: []string{l.Recipients, l.checksum()}, Body: l.Note}}, nil
}

func (l Label) checksum() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(append([]byte(l.Recipients), l.Note...)))
}

// Recipients are the public keys to encrypt for. The zero value encrypts nothing.
type Recipients struct {
	Text string // as in a Label
	keys []age.Recipient
}

// maxRecipients is the number of stanzas that age reads, less one for the Label. age writes any number.
const maxRecipients = 1023

// ParseRecipients parses backup-recipients. Its errors quote no word, since that may be a private key.
func ParseRecipients(words []string) (Recipients, error) {
	r := Recipients{Text: strings.Join(slices.Compact(slices.Sorted(slices.Values(words))), ",")}
	for i, word := range words {
		key, err := age.ParseX25519Recipient(word)
		if privateKey.MatchString(word) {
			return Recipients{}, fmt.Errorf("backup-recipients: key %d is a private key: keep it off the nodes, and give its public key, which age-keygen -y prints", i+1)
		} else if err != nil {
			return Recipients{}, fmt.Errorf("backup-recipients: key %d is mistyped, or is not an X25519 public key: give the 62 characters, age1…, that age-keygen prints", i+1)
		}
		if !slices.Contains(words[:i], word) {
			r.keys = append(r.keys, key)
		}
	}
	if len(r.keys) > maxRecipients {
		return Recipients{}, fmt.Errorf("backup-recipients: age cannot decrypt a backup for %d keys: give at most %d", len(r.keys), maxRecipients)
	}
	return r, nil
}

// Encrypt writes an object to w. fill writes its content, and note goes into its Label.
func (r Recipients) Encrypt(w io.Writer, note []byte, fill func(io.Writer) error) error {
	if len(r.keys) == 0 {
		return fill(w)
	}
	content, err := age.Encrypt(w, append([]age.Recipient{Label{r.Text, note}}, r.keys...)...)
	if err != nil {
		return err
	}
	if err := fill(content); err != nil {
		return err
	}
	return content.Close()
}

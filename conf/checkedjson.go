package conf

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
)

// ErrDamaged is wrapped by the error for a state file that can be read, but is not as it was written.
var ErrDamaged = errors.New("the file is damaged")

// checksumField begins the last field of a state file. Releases up to 0.4.0 ignore it, and drop it when they write.
const checksumField = `,"checksum":"`

// CheckedJSON returns the content of a state file: v as a line of JSON with a checksum. v must be a struct that
// encodes at least one field, and that cannot fail to encode.
func CheckedJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return []byte(withChecksum(string(b[:len(b)-1])) + "\n")
}

func withChecksum(fields string) string {
	return fmt.Sprintf(`%s%s%08x"}`, fields, checksumField, crc32.ChecksumIEEE([]byte(fields)))
}

// ReadCheckedJSON decodes a file with the content of CheckedJSON into v. It accepts JSON without a checksum.
func ReadCheckedJSON(file string, v any) error {
	text, err := readRestored(file)
	if err != nil {
		return err
	}
	return decodeCheckedJSON(file, text, v)
}

func jsonChecksum(text string) (present, valid bool) {
	text = strings.TrimSpace(text)
	end := strings.LastIndex(text, checksumField)
	return end >= 0, end >= 0 && text == withChecksum(text[:end])
}

func decodeCheckedJSON(file, text string, v any) error {
	if present, valid := jsonChecksum(text); present && !valid && !wasEdited(file, text) {
		return fmt.Errorf("%s: %w: wrong checksum", file, ErrDamaged)
	}
	if err := json.Unmarshal([]byte(text), v); err != nil {
		return fmt.Errorf("%s: %w: %w", file, ErrDamaged, err)
	}
	return nil
}

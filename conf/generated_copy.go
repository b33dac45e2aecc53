package conf

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"strings"
)

// copySuffix names the second copy of a generated file or MachineFile. Generating such a file again would lose the
// users, settings and members that a component has saved in it.
const copySuffix = ".copy"

// copyHeader begins a copy. It names the original, so an outdated copy does not count: whoever replaces the file,
// be it 0.4.0, an operator or a process that then crashes, gives it another identity.
func copyHeader(identity, content string) string {
	return fmt.Sprintf("# copy of file %s, crc32 %s", identity, checksumOf(content))
}

// readCopy returns the content with which a file was written.
func readCopy(file string) (content string, intact bool) {
	data, _ := os.ReadFile(file + copySuffix)
	first, content, _ := strings.Cut(string(data), "\n")
	identity := fileIdentity(file)
	return content, identity != "" && first == copyHeader(identity, content)
}

// saveCopy updates the copy of a file. If it cannot, it leaves none: a full disk must not keep the machine down.
func saveCopy(file string) {
	identity := fileIdentity(file) // first, because another process may replace the file
	data, errRead := os.ReadFile(file)
	info, err := os.Stat(file)
	if err = cmp.Or(errRead, err); err == nil {
		if saved, intact := readCopy(file); intact && saved == string(data) {
			_ = os.Chmod(file+copySuffix, info.Mode().Perm())
			return
		}
		err = replaceText(file+copySuffix, info, info.Mode().Perm(), copyHeader(identity, string(data))+"\n"+string(data), always)
	}
	if err != nil {
		os.Remove(file + copySuffix)
	}
}

// wasEdited reports whether a file was modified after its copy, which a disk does not do, and differs from it by
// something other than one bit, zeros or a cut.
func wasEdited(file, content string) bool {
	info, err := os.Stat(file)
	copied, errCopy := os.Stat(file + copySuffix)
	if err != nil || errCopy != nil || info.ModTime().Before(copied.ModTime()) {
		return false
	}
	saved, intact := readCopy(file)
	flipped := 0
	for i := range min(len(saved), len(content)) {
		flipped += bits.OnesCount8(saved[i] ^ content[i])
	}
	return intact && !strings.Contains(content, "\x00") && (flipped > 1 || len(content) > len(saved))
}

// VerifyGenerated returns ErrDamaged for a damaged generated file or MachineFile, and whether its copy is intact.
func VerifyGenerated(file string) (restorable bool, _ error) {
	text, err := ReadText(file)
	switch {
	case err != nil:
	case filepath.Base(file) == MachineFile:
		err = decodeCheckedJSON(file, text, new(struct{}))
	case strings.HasPrefix(text, generatedHeader) && strings.Index(text, "\n") == len(text)-1: // it was just created
	case len(new(reader).decodeTOML(file, unmasked(text))) == 0:
		err = fmt.Errorf("%s: %w: it is empty, or invalid TOML", file, ErrDamaged)
	}
	_, intact := readCopy(file)
	return intact && errors.Is(err, ErrDamaged), err
}

// readRestored is like ReadText, but returns what RestoreGenerated would leave, so that a check can look past damage.
func readRestored(file string) (string, error) {
	if saved, intact := readCopy(file); intact {
		if restorable, _ := VerifyGenerated(file); restorable {
			return generatedChecksum.ReplaceAllString(saved, "$1"), nil
		}
	}
	return ReadText(file)
}

// RestoreGenerated replaces a damaged generated file or MachineFile with its copy.
func RestoreGenerated(file string) error {
	text, errRead := readRestored(file)
	info, errStat := os.Stat(file)
	target, err := filepath.EvalSymlinks(file)
	if err := cmp.Or(errRead, errStat, err); err != nil {
		return err
	}
	return cmp.Or(replaceText(target, info, info.Mode().Perm(), text, always), ProtectGenerated(file))
}

// ProtectGenerated renews the checksum and the copy of a generated file or MachineFile if they are outdated, as after
// an upgrade or an edit. No other process may be writing the file.
func ProtectGenerated(file string) error {
	_, damage := VerifyGenerated(file)
	data, err := os.ReadFile(file)
	if err := cmp.Or(damage, err); err != nil {
		return err
	}
	text := generatedChecksum.ReplaceAllString(DecodeText(data), "$1")
	var fields map[string]json.RawMessage
	if _, valid := jsonChecksum(text); !valid && json.Unmarshal(data, &fields) == nil && len(fields) > 1 {
		delete(fields, "checksum")
		text = string(CheckedJSON(fields))
	}
	if withHeaderChecksum(file, text) != string(data) {
		if err := WriteText(file, text); err != nil {
			return err // the old copy still shows that an edit is no damage
		}
	}
	saveCopy(file)
	return nil
}

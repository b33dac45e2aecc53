package conf

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"
	"strings"
)

func checksumOf(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

// generatedChecksum matches the end of a generated file's first line. Releases up to 0.4.0 keep that comment when they
// change a setting. But they replace the file, so the checksum counts only in the file that it names. It does not cover
// lines that an operator has appended.
var generatedChecksum = regexp.MustCompile(`^(.*) \[crc32 (\w{8}) of (\d+) bytes in file ([\d.]+)\]`)

// fileIdentity returns "" if the file system records no creation times, because inode numbers alone are reused.
func fileIdentity(file string) string {
	if m, _ := MarkOf(file); m.Born.Unix() > 0 {
		return fmt.Sprintf("%d.%d", m.Inode, m.Born.UnixNano())
	}
	return ""
}

// withHeaderChecksum returns the text to write to a new file. Only a generated file gets a checksum.
func withHeaderChecksum(file, text string) string {
	first, rest, complete := strings.Cut(text, "\n")
	if id := fileIdentity(file); complete && id != "" && strings.HasPrefix(first, generatedHeader) {
		return fmt.Sprintf("%s [crc32 %s of %d bytes in file %s]\n%s", first, checksumOf(text), len(text), id, rest)
	}
	return text
}

// withoutHeaderChecksum verifies and removes what withHeaderChecksum has added.
func withoutHeaderChecksum(file, content string) (string, error) {
	m := generatedChecksum.FindStringSubmatch(content)
	if m == nil {
		return content, nil
	}
	text := m[1] + content[len(m[0]):]
	if size, _ := strconv.Atoi(m[3]); m[4] == fileIdentity(file) && (size > len(text) || checksumOf(text[:size]) != m[2]) && !wasEdited(file, content) {
		return "", fmt.Errorf("%s: %w: wrong checksum (if you have edited it, delete the checksum from its first line)", file, ErrDamaged)
	}
	return text, nil
}

package aof

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/conf"
)

// Kind is the role of a file. Its value is the letter in the manifest.
type Kind byte

// The kinds of files.
const (
	Base    Kind = 'b' // a snapshot, as RDB or as commands
	Incr    Kind = 'i' // the writes since the base
	History Kind = 'h' // a file that a rewrite has replaced and that will be removed
)

// Part is one file, which has one line in the manifest.
type Part struct {
	Name string // without a path
	Seq  int64
	Kind Kind
	Size int64 // in bytes, of a file to which nothing is appended any more; 0 if unknown
}

// Manifest lists the files that together make up the append-only file (aof.c, aofManifest): the
// base, if there is one, and then the incremental files in the order in which they are loaded.
type Manifest struct {
	Base    *Part
	Incr    []Part
	History []Part // newest first

	Verified bool // ParseManifest has found a checksum
}

// sumPrefix begins the comment with the checksum of the other lines. It is the first line, so that it survives a cut.
const sumPrefix = "# holdfast-checksum "

// manifestSum ignores what an editor may change: the kind of line endings, and the last one.
func manifestSum(text string) string {
	return fmt.Sprintf("%08x", checksum(0).with([]byte(strings.TrimSuffix(strings.ReplaceAll(text, "\r\n", "\n"), "\n"))))
}

// Format prints the manifest as Redis does, and adds the checksum and the sizes, which Redis skips.
func (m *Manifest) Format() []byte {
	var b []byte
	if m.Base != nil {
		b = m.Base.append(b)
	}
	for _, list := range [][]Part{m.History, m.Incr} {
		for _, p := range list {
			b = p.append(b)
		}
	}
	return append([]byte(sumPrefix+manifestSum(string(b))+"\n"), b...)
}

func (p Part) append(b []byte) []byte {
	line := conf.JoinArgs([]string{"file", p.Name, "seq", strconv.FormatInt(p.Seq, 10), "type", string(rune(p.Kind))})
	if p.Size > 0 {
		line += " size " + strconv.FormatInt(p.Size, 10)
	}
	return append(append(b, line...), '\n')
}

// maxManifestLine is the longest line of a manifest in bytes (MANIFEST_MAX_LINE).
const maxManifestLine = 1024

// Manifest errors. The texts match Redis.
var (
	errManifestEmpty  = errors.New("Found an empty AOF manifest")
	errManifestLong   = errors.New("The AOF manifest file contains too long line")
	errManifestFormat = errors.New("Invalid AOF manifest file format")
	errManifestPath   = errors.New("File can't be a path, just a filename")
	errManifestBases  = errors.New("Found duplicate base file information")
	errManifestOrder  = errors.New("Found a non-monotonic sequence number")
	errManifestKind   = errors.New("Unknown AOF file type")
)

var errManifestSum = errors.New("the manifest does not match its checksum. If you changed it on purpose, delete this line")

// ManifestRemedy says how to replace a manifest that is damaged or lost.
const ManifestRemedy = `To replace the manifest, write the line "file NAME seq NUMBER type b" for the newest base, ` +
	`and such a line with "type i" for each incremental file after it`

// ManifestError names the line of a manifest that is wrong.
type ManifestError struct {
	Line int // 1-based
	Text string
	Err  error
}

func (e *ManifestError) Error() string {
	return fmt.Sprintf("the AOF manifest, line %d, %.128q: %v", e.Line, e.Text, e.Err)
}

// Unwrap returns the cause.
func (e *ManifestError) Unwrap() error { return e.Err }

// IsManifest reports whether head is the beginning of a manifest.
func IsManifest(head []byte) bool {
	text := conf.DecodeText(head)
	return strings.HasPrefix(text, "file ") || strings.HasPrefix(text, sumPrefix)
}

// ParseManifest reads a manifest. Its errors are of type *ManifestError.
func ParseManifest(data []byte) (Manifest, error) {
	var m Manifest
	text := conf.DecodeText(data)
	first, others, _ := strings.Cut(text, "\n")
	sum := manifestSum(others)
	m.Verified = strings.TrimSuffix(first, "\r") == sumPrefix+sum
	if !m.Verified && strings.HasPrefix(first, "#") && (strings.HasPrefix(first, sumPrefix) || strings.Contains(first, sum)) {
		return m, &ManifestError{1, first, errManifestSum}
	}
	for n := 1; len(text) > 0; n++ {
		line, rest, _ := strings.Cut(text, "\n")
		text = rest
		if err := m.line(line); err != nil {
			return m, &ManifestError{n, line, err}
		}
	}
	if !m.Verified && len(m.Loaded()) == 0 { // Purge after Discard writes a manifest that has only its checksum
		return m, &ManifestError{1, first, errManifestEmpty}
	}
	return m, nil
}

func (m *Manifest) line(line string) error {
	if strings.ContainsRune(line, 0) { // zeros from a disk can turn the checksum and the lines after it into one comment
		return errManifestFormat
	}
	if strings.HasPrefix(line, "#") {
		return nil
	}
	if len(line) > maxManifestLine-2 {
		return errManifestLong
	}
	p, err := parsePart(strings.Trim(line, " \t\r\n"))
	if err != nil {
		return err
	}
	if !m.Verified {
		p.Size = 0 // after an edit, a file that was closed may be the last one again
	}
	switch p.Kind {
	case Base:
		if m.Base != nil {
			return errManifestBases
		}
		m.Base = &p
	case Incr:
		if n := len(m.Incr); n > 0 && p.Seq <= m.Incr[n-1].Seq {
			return errManifestOrder
		}
		m.Incr = append(m.Incr, p)
	case History:
		m.History = append(m.History, p)
	default:
		return errManifestKind
	}
	return nil
}

// parsePart parses a manifest line, which consists of name-value pairs. It skips names other than
// file, seq, type and size, because later versions may add more.
func parsePart(line string) (p Part, err error) {
	words, ok := conf.SplitArgs(line)
	if !ok || len(words) < 6 || len(words)%2 != 0 {
		return p, errManifestFormat
	}
	for pair := range slices.Chunk(words, 2) {
		value := pair[1]
		switch strings.ToLower(pair[0]) {
		case "file":
			if value != filepath.Base(value) {
				return p, errManifestPath
			}
			p.Name = value
		case "seq":
			p.Seq, _ = strconv.ParseInt(value, 10, 64)
		case "size":
			p.Size, _ = strconv.ParseInt(value, 10, 64)
		case "type":
			if value != "" {
				p.Kind = Kind(value[0])
			}
		}
	}
	if p.Name == "" || p.Seq == 0 || p.Kind == 0 {
		return p, errManifestFormat
	}
	return p, nil
}

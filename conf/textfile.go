package conf

import (
	"bytes"
	"encoding/binary"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// ReadText reads a text file and decodes it with DecodeText. Every file that a person may have edited is read this way.
// The checksum of a generated file is verified and left out, so that no rewrite gives damage a valid one.
func ReadText(file string) (string, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	return withoutHeaderChecksum(file, DecodeText(data))
}

// DecodeText returns the content of a text file without byte-order marks, converted to UTF-8 if it is UTF-16. Lines of the
// result end with LF or CRLF, and the last one may have no line ending. All other bytes are unchanged, so a password in a
// legacy encoding keeps its value.
func DecodeText(data []byte) string {
	text, _ := decodeText(data)
	return text
}

// textFormat describes the encoding, byte-order mark and line endings of a text file, so that a
// rewrite can preserve them.
type textFormat struct {
	utf16   binary.ByteOrder // byte order of a UTF-16 file; nil for an 8-bit encoding
	bom     bool
	newline string // the file's line ending, "\r\n" or "\r"; empty for LF and for mixed line endings
}

func decodeText(data []byte) (string, textFormat) {
	text, format := string(data), textFormat{utf16: utf16Order(data)}
	if format.utf16 != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = format.utf16.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	format.bom = strings.HasPrefix(text, byteOrderMark)
	text = strings.TrimLeft(text, byteOrderMark)
	switch lines := strings.Count(text, "\n"); {
	case lines == 0 && strings.Contains(text, "\r"):
		text, format.newline = strings.ReplaceAll(text, "\r", "\n"), "\r"
	case lines > 0 && lines == strings.Count(text, "\r\n"):
		format.newline = "\r\n"
	}
	// A file made by concatenation, such as a certificate chain, can have a byte-order mark at the
	// start of each part.
	return strings.ReplaceAll(text, "\n"+byteOrderMark, "\n"), format
}

// utf16Order recognizes UTF-16 by its byte-order mark or by two leading ASCII characters. It returns nil for other data.
func utf16Order(data []byte) binary.ByteOrder {
	if len(data) < 2 || len(data)%2 != 0 {
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		ascii := func(at int) bool {
			return at < len(data) && order.Uint16(data[at:]) > 0 && order.Uint16(data[at:]) < utf8.RuneSelf
		}
		if order.Uint16(data) == 0xfeff || ascii(0) && ascii(2) {
			return order
		}
	}
	return nil
}

// encode converts text back to format f, reversing decodeText. Text that is not valid UTF-8 is not
// converted to UTF-16.
func (f textFormat) encode(text string) []byte {
	if f.newline != "" {
		text = strings.NewReplacer("\r\n", f.newline, "\n", f.newline).Replace(text)
	}
	if f.bom {
		text = byteOrderMark + text
	}
	if f.utf16 == nil || !utf8.ValidString(text) {
		return []byte(text)
	}
	var out bytes.Buffer
	_ = binary.Write(&out, f.utf16, utf16.Encode([]rune(text))) // a Buffer returns no error
	return out.Bytes()
}

package rdb

import "encoding/binary"

const (
	zipmapLong = 254 // in a length: a 4-byte length follows; in the field count: the count is unknown
	zipmapEnd  = 255
)

// zipmap reads the hash encoding that Redis wrote before 2.6 (zipmap.c). One byte has the number of
// fields. Then follow fields and values in turn, each with its length in front. Between the length of a
// value and the value is one byte with the number of unused bytes after the value.
type zipmap struct {
	b     []byte
	at    int
	count int
}

func openZipmap(b []byte) (m zipmap, ok bool) {
	if len(b) < 2 || b[len(b)-1] != zipmapEnd {
		return m, false
	}
	return zipmap{b: b, at: 1}, true
}

func (m *zipmap) more() bool { return m.at < len(m.b)-1 }

// complete reports whether the map had as many fields as its first byte says.
func (m *zipmap) complete() bool {
	return m.b[0] == zipmapLong || int(m.b[0]) == m.count
}

// next returns the next field and its value, which alias the map.
func (m *zipmap) next() (field, value []byte, ok bool) {
	if field, ok = m.text(0); !ok {
		return nil, nil, false
	}
	value, ok = m.text(1)
	m.count++
	return field, value, ok
}

// text reads a length-prefixed string. freeBytes is 0 for a field name and 1 for a value, whose length
// is followed by a one-byte count of the padding after the string. The padding is skipped.
func (m *zipmap) text(freeBytes int) ([]byte, bool) {
	body := m.b[m.at : len(m.b)-1]
	if len(body) == 0 {
		return nil, false
	}
	head, n := 1, uint64(body[0])
	if n == zipmapLong {
		if len(body) < 5 {
			return nil, false
		}
		head, n = 5, uint64(binary.LittleEndian.Uint32(body[1:]))
	}
	unused := uint64(0)
	if freeBytes > 0 {
		if len(body) <= head {
			return nil, false
		}
		unused = uint64(body[head])
		head++
	}
	if uint64(len(body)-head) < n+unused {
		return nil, false
	}
	m.at += head + int(n) + int(unused)
	return body[head : head+int(n)], true
}

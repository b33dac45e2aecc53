package types

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrCorrupt is wrapped by the errors that the Load functions return for malformed bytes. Their other
// errors concern well-formed but invalid content.
var ErrCorrupt = errors.New("corrupt")

func corrupt(what string, b []byte) error {
	return fmt.Errorf("types: %s of %d bytes is %w", what, len(b), ErrCorrupt)
}

// A damaged value is external data that cannot be parsed. Its original bytes are stored in one block,
// prefixed with their length.

const damagedHead = 8 // size of the length prefix

// NewDamaged stores b, the bytes of a value that could not be parsed, unchanged. The Damaged method
// returns them.
func (sp *Space) NewDamaged(b []byte) Root {
	r := sp.alloc(damagedHead + len(b))
	block := sp.block(r)
	binary.LittleEndian.PutUint64(block, uint64(len(b)))
	copy(block[damagedHead:], b)
	return Root{Encoding: EncodingDamaged, Ref: r}
}

// Damaged returns the original bytes of the unparsable value r, as stored by NewDamaged. The slice is
// valid until the store next changes.
func (sp *Space) Damaged(r Root) []byte {
	block := sp.block(r.Ref)
	return block[damagedHead:][:binary.LittleEndian.Uint64(block)]
}

// FramedListpack reports whether b has a valid listpack frame: a matching size, a non-zero element
// count and the terminator. This is all that Redis checks without sanitizing (listpack.c,
// lpValidateIntegrity).
func FramedListpack(b []byte) bool {
	return len(b) > lpEmptySize && uint64(len(b)) == uint64(binary.LittleEndian.Uint32(b)) && b[len(b)-1] == lpEnd &&
		binary.LittleEndian.Uint16(b[4:]) != 0
}

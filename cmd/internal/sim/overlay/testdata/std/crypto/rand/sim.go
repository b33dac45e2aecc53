package rand

import seeded "math/rand/v2"

// Packages draw identifiers while they are initialized, before main could replace the reader.
func init() { Reader = simReader{} }

type simReader struct{}

func (simReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(seeded.Uint32())
	}
	return len(b), nil
}

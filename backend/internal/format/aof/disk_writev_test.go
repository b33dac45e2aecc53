package aof

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestWritePieces(t *testing.T) {
	for _, count := range []int{1, 2, maxPieces, maxPieces + 3} {
		name := filepath.Join(t.TempDir(), "file")
		f, err := OS.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		var pieces [][]byte
		for i := range count {
			pieces = append(pieces, fmt.Append(nil, i))
		}
		n, err := writePieces(f, pieces)
		got, _ := os.ReadFile(name)
		if err != nil || int(n) != len(got) || !bytes.Equal(got, bytes.Join(pieces, nil)) {
			t.Errorf("%d pieces: wrote %d bytes, the file has %d: %v", count, n, len(got), err)
		}
		_ = f.Close()
		if n, err := writePieces(f, pieces); n != 0 || err == nil {
			t.Errorf("%d pieces: wrote %d bytes to a closed file: %v", count, n, err)
		}
	}
}

package conf

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestCheckedJSONIsRightOrRefused(t *testing.T) {
	type state struct {
		Name  string
		Epoch int
	}
	want, file := state{`a,"checksum":"`, 1234}, filepath.Join(t.TempDir(), "state")
	read := func(content []byte) (intact bool) {
		var got state
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		err := ReadCheckedJSON(file, &got)
		if !errors.Is(err, ErrDamaged) && (err != nil || got != want) {
			t.Errorf("%q is read as %+v, %v", content, got, err)
		}
		return err == nil
	}
	whole := CheckedJSON(want)
	if !read(whole) {
		t.Error("the whole file is refused")
	}
	for i := range whole {
		read(whole[:i])
		read(slices.Concat(whole[:i], make([]byte, len(whole)-i)))
		for bit := range 8 {
			read(slices.Concat(whole[:i], []byte{whole[i] ^ 1<<bit}, whole[i+1:]))
		}
	}
}

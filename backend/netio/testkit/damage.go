package testkit

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"
)

// EachDamage damages a small file in place, and calls check each time. At every offset it flips a bit, zeroes a block,
// zeroes the end, and cuts the file, which includes emptying it. It then restores the content.
func EachDamage(t testing.TB, file string, check func(damage string)) {
	t.Helper()
	intact, err := os.ReadFile(file)
	if err != nil || len(intact) == 0 {
		t.Fatalf("%s has nothing to damage: %v", file, err)
	}
	write := func(content []byte) { // without O_TRUNC, after which ext4 waits for the disk
		f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE, 0o600)
		if err == nil {
			defer f.Close()
			_, err = f.Write(content)
		}
		if err != nil || f.Truncate(int64(len(content))) != nil {
			t.Fatalf("cannot write %s: %v", file, err)
		}
	}
	defer write(intact)
	for at := 0; at < len(intact) && !t.Failed(); at++ {
		try := func(damage string, patch []byte, size int) {
			content := slices.Clone(intact)
			if copy(content[at:], patch); !bytes.Equal(content[:size], intact) {
				write(content[:size])
				check(fmt.Sprintf("%s at byte %d of %s", damage, at, file))
			}
		}
		for bit := range 8 {
			if bit == at%8 || RunsLong() {
				try(fmt.Sprint("flipped bit ", bit), []byte{intact[at] ^ 1<<bit}, len(intact))
			}
		}
		try("zeroed block", make([]byte, 16), len(intact))
		try("zeroed end", make([]byte, len(intact)), len(intact))
		try("cut", nil, at)
	}
}

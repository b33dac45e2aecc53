package aof_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/internal/format/damage"
)

const onlyFile = "/data/aof/a.aof.1.incr.aof"

// sample is an incremental file, with what a story is told of it.
type sample struct {
	file []byte
	told []string
	ends []int // file offset after each unit
	last int   // file offset of the last batch
}

func (s *sample) batch(lines ...string) *sample {
	contents := commands(lines...)
	s.last, s.file = len(s.file), aof.AppendBatch(s.file, int64(len(s.file)), contents)
	at := bytes.LastIndex(s.file, contents)
	for _, line := range lines {
		if at += len(commands(line)); line[0] != '#' {
			s.told, s.ends = append(s.told, "0:"+line), append(s.ends, at)
		}
	}
	return s
}

// before returns the units that end at or before an offset.
func (s *sample) before(offset int) []string {
	n, _ := slices.BinarySearch(s.ends, offset+1)
	return s.told[:n]
}

func sets(n, size int) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf("SET k%d %s", i, strings.Repeat("v", size)))
	}
	return lines
}

func diskWith(t *testing.T, file []byte) *disktest.Disk {
	t.Helper()
	d := disktest.New()
	f, _, err := open(t, d).Continue()
	if err == nil {
		_, err = f.Write(file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func wantLoaded(t *testing.T, what string, d *disktest.Disk, mend bool, want []string) {
	t.Helper()
	var s story
	if err := open(t, d).Load(&s, mend, nil); err != nil || !slices.Equal(s.told, want) {
		t.Fatalf("%s: loaded %d units, want %d: %v", what, len(s.told), len(want), err)
	}
}

// wantDamage also checks that only true units were applied, and that the file has not changed.
func wantDamage(t *testing.T, what string, file []byte, told []string) error {
	t.Helper()
	var s story
	d := diskWith(t, file)
	err := open(t, d).Load(&s, true, nil)
	if found, ok := errors.AsType[*damage.Error](err); !ok || found.File != onlyFile || !bytes.Equal(d.Read(onlyFile), file) {
		t.Fatalf("%s: %v", what, err)
	}
	if len(s.told) > len(told) || !slices.Equal(s.told, told[:len(s.told)]) {
		t.Fatalf("%s: applied %.40q", what, s.told)
	}
	return err
}

func TestNoFlipPassesForATornEndOrAnEdit(t *testing.T) {
	t.Parallel()
	bitmap := "SET bits " + strings.Repeat("\x00", 1100)
	plain := new(sample).batch("#HF:"+trueID+":5:1").batch("#TS:17", "SET a 1").batch(sets(3, 10)...).batch(sets(1, 100)...)
	cut := new(sample).batch("SET a 1").batch(sets(3, 10)...)
	d := diskWith(t, cut.file)
	if err := aof.Cut(d, onlyFile, int64(cut.ends[2])); err != nil {
		t.Fatal(err)
	}
	cut.file = d.Read(onlyFile)
	for name, s := range map[string]*sample{"plain": plain, "cut": cut, "zeros in a value": new(sample).batch("SET a 1").batch("SET b 2", bitmap, "SET c 3")} {
		for bit := range 8 * len(s.file) {
			if s.file[bit/8] == 0 && bit%41 != 0 {
				continue
			}
			file, what := bytes.Clone(s.file), fmt.Sprintf("%s, byte %d, bit %d", name, bit/8, bit%8)
			file[bit/8] ^= 1 << (bit % 8)
			if err := wantDamage(t, what, file, s.told); errors.Is(err, aof.ErrEdited) {
				t.Fatalf("%s: %v", what, err)
			}
		}
	}
}

func TestBatchLargerThanTheBuffer(t *testing.T) {
	t.Parallel()
	s := new(sample).batch("SET a 1").batch(sets(5, aof.SnapshotBuffer/2)...)
	wantLoaded(t, "whole", diskWith(t, s.file), false, s.told)
	s.file[len(s.file)-100]++
	_ = wantDamage(t, "changed", s.file, s.told[:1])
}

func TestShortOrZeroedEnd(t *testing.T) {
	t.Parallel()
	s := new(sample).batch("SET a 1").batch("#TS:17", "SET b 2", "SET c 3").batch(sets(3, 10)...)
	for size := range len(s.file) {
		for _, zeros := range []int{0, 1, len(s.file) - size, 2000} {
			what, d := fmt.Sprintf("%d bytes and %d zeros", size, zeros), diskWith(t, slices.Concat(s.file[:size], make([]byte, zeros)))
			if err := open(t, d).Load(new(story), false, nil); size > s.last && !errors.Is(err, aof.ErrTruncated) {
				t.Fatalf("%s, without aof-load-truncated: %v", what, err)
			}
			wantLoaded(t, what, d, true, s.before(size))
			wantLoaded(t, what+", again", d, false, s.before(size))
		}
	}
}

func TestLostSectors(t *testing.T) {
	t.Parallel()
	for seed := range 1024 {
		luck, what := rand.New(rand.NewPCG(uint64(seed), 0)), fmt.Sprint("seed ", seed)
		s := new(sample).batch(sets(1, 1+seed)...).batch(sets(1+luck.IntN(8), 1+luck.IntN(1500))...)
		size := len(s.file) - luck.IntN(2)*luck.IntN(len(s.file)-s.last)
		first := size
		for at := s.last; at < size; at += 512 - at%512 {
			if luck.IntN(3) == 0 {
				first = min(first, at)
				clear(s.file[at:min(at+512-at%512, size)])
			}
		}
		d := diskWith(t, s.file[:size])
		wantLoaded(t, what, d, true, s.before(first))
		wantLoaded(t, what+", again", d, false, s.before(first))
		if first < size {
			_ = wantDamage(t, what+", before another batch", s.batch("SET z 9").file, s.told[:1])
		}
	}
}

// 0.4.0 cuts a batch after any unit, and appends without checksums. Any kind of line may then be where the header
// announces the trailer.
func TestBatchThatAnotherWriterHasContinued(t *testing.T) {
	t.Parallel()
	s := new(sample).batch("SET a 1").batch(sets(4, 10)...)
	for _, at := range s.ends {
		for size := 1; size < 130; size++ {
			what, added := fmt.Sprintf("cut at %d, value of %d", at, size), sets(1, size)[0]
			next := &sample{file: slices.Concat(s.file[:at], commands(added)), told: append(slices.Clone(s.before(at)), "0:"+added)}
			wantLoaded(t, what, diskWith(t, next.file), true, next.told)
			wantLoaded(t, what+", torn", diskWith(t, slices.Concat(next.file, []byte("*3\r\n$"))), true, next.told)
			next.batch("SET z 9")
			wantLoaded(t, what+", continued", diskWith(t, next.file), false, next.told)
		}
	}
}

func TestBatchesInAValue(t *testing.T) {
	t.Parallel()
	inner := new(sample).batch("SET a 1").batch("SET b 2").file
	file := aof.AppendBatch(nil, 0, fmt.Appendf(nil, "*3\r\n$3\r\nSET\r\n$1\r\nf\r\n$%d\r\n%s\r\n", len(inner), inner))
	wantLoaded(t, "whole", diskWith(t, file), false, []string{"0:SET f " + string(inner)})
	wantLoaded(t, "torn", diskWith(t, file[:len(file)-20]), true, nil)
}

func TestReadStreamChecksBatches(t *testing.T) {
	t.Parallel()
	s := new(sample).batch("SET a 1").batch("SET b 2", "SET c 3")
	joined := slices.Concat(s.file, commands("SELECT 0"), s.file[:s.ends[1]])
	if err := aof.ReadStream(bytes.NewReader(joined), new(story)); err != nil {
		t.Error(err)
	}
	joined[s.ends[0]-3]++
	if err := aof.ReadStream(bytes.NewReader(joined), new(story)); !errors.Is(err, aof.ErrChecksum) {
		t.Error(err)
	}
}

func TestDamagedManifest(t *testing.T) {
	t.Parallel()
	m := aof.Manifest{Base: &aof.Part{Name: "b", Seq: 1, Kind: aof.Base, Size: 9}, Incr: []aof.Part{{Name: "i", Seq: 1, Kind: aof.Incr}}}
	text := m.Format()
	for size := range len(text) - 1 {
		if _, err := aof.ParseManifest(text[:size]); err == nil {
			t.Errorf("accepted %q", text[:size])
		}
	}
	for bit := range 8 * len(text) {
		flipped := bytes.Clone(text)
		flipped[bit/8] ^= 1 << (bit % 8)
		if _, err := aof.ParseManifest(flipped); err == nil {
			t.Errorf("accepted %q", flipped)
		}
	}
	for from := range text {
		for to := from + 1; to <= len(text); to++ {
			zeroed := bytes.Clone(text)
			clear(zeroed[from:to])
			if _, err := aof.ParseManifest(zeroed); err == nil {
				t.Errorf("accepted %q", zeroed)
			}
		}
	}
	if got, err := aof.ParseManifest(bytes.ReplaceAll(bytes.TrimSpace(text), []byte("\n"), []byte("\r\n"))); err != nil || *got.Base != *m.Base {
		t.Errorf("after an editor has saved it: %+v, %v", got, err)
	}
}

package restore

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func written(t *testing.T, data []byte, through func(io.Writer) io.WriteCloser) []byte {
	var out bytes.Buffer
	w := through(&out)
	_, err := w.Write(data)
	succeed(t, errors.Join(err, w.Close()))
	return out.Bytes()
}

func gzipped(t *testing.T, data []byte) []byte {
	return written(t, data, func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
}

// oneKey is a snapshot with k=v, and oneKeyBzip2 the output of bzip2 for it.
var oneKey = handmade("\x00\x01k\x01v")

const oneKeyBzip2 = "425a683931415926535929b96416000007cf80e400402006201800000801000000a00021a9ea320dea4201a00b6a5a19cc78aa057f17724538509029b96416"

func TestCompressedInput(t *testing.T) {
	s := startNode(t)
	bzip2, _ := hex.DecodeString(oneKeyBzip2)
	zst := written(t, oneKey, func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z })
	for _, data := range [][]byte{gzipped(t, oneKey), zst, bzip2, gzipped(t, zst)} {
		s.do("FLUSHALL; SET later x")
		for _, size := range []int{5, len(data) / 2, len(data) - 4, len(data) - 1} {
			s.refuses(data[:size], Options{Replace: true}, "damaged")
		}
		flipped := bytes.Clone(data)
		flipped[len(data)-3] ^= 0x10
		s.refuses(flipped, Options{Replace: true}, "damaged")
		s.restores(data, Options{Replace: true})
		s.want("KEYS *", "k")
	}
}

func TestBadInputChangesNothing(t *testing.T) {
	s := startNode(t)
	s.do("SET string text")
	whole := string(s.snapshot())
	archive := written(t, oneKey, func(w io.Writer) io.WriteCloser {
		a := tar.NewWriter(w)
		succeed(t, a.WriteHeader(&tar.Header{Name: "dump.rdb", Size: int64(len(oneKey))}))
		return a
	})
	for _, c := range [][2]string{
		{"", "damaged"},
		{whole[:len(whole)/2], "damaged"},
		{whole[:len(whole)-1], "damaged"},
		{strings.Replace(whole, "text", "tixt", 1), "checksum"},
		{"remember the milk", "not a snapshot"},
		{whole + "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n", "after the end of its snapshot"},
		{string(handmade("\xfe\x40\x63\x00\x01k\x01v")), "SELECT 99"},
		{"REDIS0099\xfa\x09redis-ver\x069.9.99\x63\x01k\x01v", "from a server of version 9.9.99"},
		{string(archive), "tar -x"},
		{string(gzipped(t, archive)), "tar -x"},
		{"\xfd7zXZ\x00\x00", "xz -dc"},
		{"\x04\x22\x4d\x18\x64", "lz4 -dc"},
		{"PK\x03\x04\x14", "unzip"},
		{"*1\r\n$4\r\nPING\r\n", "holdfast backup restore"},
		{"file appendonly.aof.1.base.rdb seq 1 type b\n", "holdfast backup restore"},
	} {
		s.refuses([]byte(c[0]), Options{Replace: true}, "backup.rdb", c[1])
	}
}

// Every kind of input is restored if it is complete, and otherwise changes nothing.
func TestInputIsReadOnce(t *testing.T) {
	s := startNode(t)
	s.do("SET saved x")
	whole := s.snapshot()
	stdin := func(name string) func(*testing.T, []byte) string {
		return func(t *testing.T, data []byte) string {
			r, w, err := os.Pipe()
			succeed(t, err)
			_, err = w.Write(data)
			succeed(t, errors.Join(err, w.Close()))
			original := os.Stdin
			os.Stdin = r
			t.Cleanup(func() { os.Stdin = original; r.Close() })
			return name
		}
	}
	for kind, input := range map[string]func(*testing.T, []byte) string{
		"dash": stdin("-"), "dev stdin": stdin("/dev/stdin"), "file that changes": writeFile,
		"FIFO": func(t *testing.T, data []byte) string {
			name := filepath.Join(t.TempDir(), "fifo")
			succeed(t, syscall.Mkfifo(name, 0o600))
			go os.WriteFile(name, data, 0o600)
			return name
		},
		"output of redis-cli": func(t *testing.T, data []byte) string {
			return writeFile(t, []byte(string(data)+strings.Repeat("0f", 20)))
		},
		"no temporary directory": func(t *testing.T, data []byte) string {
			name := writeFile(t, data)
			t.Chdir(filepath.Dir(name))
			t.Setenv("TMPDIR", filepath.Join(name, "missing"))
			return name
		},
	} {
		t.Run(kind, func(t *testing.T) {
			s.do("RENAME saved later")
			o := s.options(Options{Replace: true})
			for _, size := range []int{0, 9, len(whole) - 8, len(whole) - 1} {
				if err := File(t.Context(), input(t, whole[:size]), o); !errors.Is(err, ErrUnchanged) {
					t.Errorf("%d of %d bytes: %v", size, len(whole), err)
				}
				s.want("KEYS *", "later")
			}
			name := input(t, whole)
			if kind == "file that changes" {
				o.Out = onResume(func() { succeed(t, os.Truncate(name, 0)) })
			}
			succeed(t, File(t.Context(), name, o))
			s.want("KEYS *", "saved")
		})
	}
}

func TestCopyOfAPipeOutlastsAFailure(t *testing.T) {
	s, fifo, tmp := startNode(t), filepath.Join(t.TempDir(), "fifo"), t.TempDir()
	succeed(t, syscall.Mkfifo(fifo, 0o600))
	t.Setenv("TMPDIR", tmp)
	restore := func(o Options) (left []string, err error) {
		go os.WriteFile(fifo, gzipped(t, oneKey), 0o600)
		err = File(t.Context(), fifo, s.options(o))
		left, _ = filepath.Glob(filepath.Join(tmp, "*"))
		return left, err
	}
	for _, succeeds := range []bool{true, false} { // the second finds the key, and refuses
		if left, err := restore(Options{}); len(left) > 0 || (err == nil) != succeeds {
			t.Fatalf("%v, and %q is left", err, left)
		}
	}
	left, err := restore(Options{Replace: true, Out: onResume(func() { s.do("ACL SETUSER default -mset") })})
	if err == nil || len(left) != 1 {
		t.Fatalf("%v, and %q is left", err, left)
	}
	wantText(t, err.Error(), resume+" "+left[0])
	succeed(t, File(t.Context(), left[0], s.options(Options{Replace: true})))
	s.want("GET k", "v")
}

func TestSilentPipeCanBeInterrupted(t *testing.T) {
	name := filepath.Join(t.TempDir(), "fifo")
	succeed(t, syscall.Mkfifo(name, 0o600))
	writer, err := os.OpenFile(name, os.O_RDWR, 0)
	succeed(t, err)
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := File(ctx, name, Options{}); err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("got %v, want an interruption", err)
	}
}

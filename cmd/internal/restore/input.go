package restore

import (
	"bufio"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// canReadAgain reports whether another process would find the same input under that name.
func canReadAgain(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular() && !isStdin(name) && !strings.Contains(name, "/fd/")
}

func isStdin(name string) bool { return name == "-" || name == "/dev/stdin" }

// copyInput writes the uncompressed input to file, and returns the input's name for messages. A restore reads
// the snapshot several times, but a pipe can be read only once, and a file may change meanwhile.
func copyInput(ctx context.Context, file *os.File, name string, p *Progress) (shown string, err error) {
	open := func() (*os.File, error) { return os.Open(name) }
	shown = name
	if stdin := os.Stdin; isStdin(name) { // a socket cannot be opened by its name
		open, shown = func() (*os.File, error) { return stdin, nil }, "standard input"
	}
	p.begin("Reading "+shown, Bytes, 0)
	copied := make(chan error, 1)
	go func() { // opening or reading a pipe cannot be interrupted; it ends with the process
		in, err := open()
		if err == nil {
			err = errors.Join(copyFile(copyWriter{file, p}, in, shown), in.Close())
		}
		copied <- err
	}()
	select {
	case err = <-copied:
	case <-ctx.Done():
		err = fmt.Errorf("interrupted while reading %s", shown)
	}
	return shown, err
}

func copyFile(to io.Writer, in *os.File, name string) error {
	before, err := in.Stat()
	switch {
	case err != nil:
		return err
	case before.IsDir():
		return fmt.Errorf("%s is a directory: name a snapshot file, or use holdfast backup restore for the directory of a node or a backup", name)
	case before.Mode()&os.ModeCharDevice != 0:
		return fmt.Errorf("%s is neither a file nor a pipe", name)
	}
	err = unpack(to, in, name, maxLayers)
	// A snapshot may lack a checksum, which would reveal a mixture of two versions.
	if after, _ := in.Stat(); after != nil && before.Mode().IsRegular() && (after.Size() != before.Size() || !after.ModTime().Equal(before.ModTime())) {
		return fmt.Errorf("%s changed while it was read: wait until it is complete", name)
	}
	return err
}

// errCopy distinguishes a fault of the copy from one of the input.
var errCopy = errors.New("cannot make a temporary copy of the snapshot")

type copyWriter struct {
	file     *os.File
	progress *Progress
}

func (w copyWriter) Write(b []byte) (int, error) {
	n, err := w.file.Write(b)
	if w.progress.add(n); err != nil {
		return n, fmt.Errorf("%w: %w. If the disk is full, set TMPDIR to a directory with room for it", errCopy, err)
	}
	return n, nil
}

// maxLayers is how often the input may have been compressed. Some transfers compress a compressed file again.
const maxLayers = 2

// unpack copies a snapshot, and decompresses it if its first bytes call for that.
func unpack(to io.Writer, from io.Reader, name string, layers int) error {
	const headSize = 512
	in := bufio.NewReaderSize(from, 256<<10)
	head, err := in.Peek(headSize)
	if err != nil && err != io.EOF {
		return readFailure(name, err)
	}
	if advice := foreignFormat(string(head)); advice != "" {
		return fmt.Errorf("%s is not a snapshot, but %s", name, advice)
	}
	inner, err := decompressor(string(head), in)
	switch {
	case err != nil:
		return readFailure(name, err)
	case inner == nil:
		_, err = io.Copy(to, in)
		return readFailure(name, err)
	}
	defer inner.Close()
	if layers == 0 {
		return fmt.Errorf("%s is compressed several times: decompress it first", name)
	}
	return unpack(to, inner, name, layers-1)
}

func readFailure(name string, err error) error {
	if ioErr := (*os.PathError)(nil); err == nil || errors.Is(err, errCopy) || errors.As(err, &ioErr) {
		return err
	}
	return fmt.Errorf("%s is damaged or incomplete: cannot decompress it: %w. Take another copy of the file, or an older backup", name, err)
}

// decompressor returns a reader of the contents of in, or nil if in is not compressed.
func decompressor(head string, in io.Reader) (io.ReadCloser, error) {
	switch {
	case strings.HasPrefix(head, "\x1f\x8b"):
		return gzip.NewReader(in)
	case strings.HasPrefix(head, "BZh"):
		return io.NopCloser(bzip2.NewReader(in)), nil
	case strings.HasPrefix(head, "\x28\xb5\x2f\xfd"), hasAt(head, 1, "\x2a\x4d\x18") && head[0]>>4 == 5: // pzstd begins with a skippable frame
		d, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(1<<31)) // as large as that of zstd --long=31
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	}
	return nil, nil
}

// foreignFormat says what a file is and what to do with it, if a restore knows its format but cannot read it.
func foreignFormat(head string) string {
	const intoRestore = " | holdfast cli --restore -"
	switch {
	case hasAt(head, 0, "REDIS0"), hasAt(head, 0, "VALKEY0"): // a value in it may look like a tar header
		return ""
	case hasAt(head, 257, "ustar\x00"), hasAt(head, 257, "ustar  \x00"):
		return "a tar archive. Extract the snapshot: tar -xOf FILE dump.rdb" + intoRestore
	case hasAt(head, 0, "\xfd7zXZ\x00"):
		return "compressed with xz. Decompress it: xz -dc FILE" + intoRestore
	case hasAt(head, 0, "\x04\x22\x4d\x18"), hasAt(head, 0, "\x02\x21\x4c\x18"):
		return "compressed with lz4. Decompress it: lz4 -dc FILE" + intoRestore
	case hasAt(head, 0, "PK\x03\x04"):
		return "a zip archive. Extract the snapshot: unzip -p FILE dump.rdb" + intoRestore
	case hasAt(head, 0, "*") && strings.Contains(head, "\r\n$"), hasAt(head, 0, "#TS:"), hasAt(head, 0, "#HF:"),
		hasAt(head, 0, "file ") && strings.Contains(head, " seq "):
		return "part of an append-only file or a backup. Give the directory of the node, or the backup's URL, to holdfast backup restore"
	}
	return ""
}

func hasAt(head string, offset int, magic string) bool {
	return len(head) >= offset && strings.HasPrefix(head[offset:], magic)
}

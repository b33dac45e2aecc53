package unixmsg

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func pair(t *testing.T) (a, b *Conn) {
	t.Helper()
	a, b, err := PairOfConns()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// Queued messages arrive complete and in order, each with its own files.
func TestFilesTravelWithTheirMessage(t *testing.T) {
	a, b := pair(t)
	sent := make(chan error, 1)
	long := strings.Repeat("x", 1<<20)
	dir := t.TempDir()
	go func() {
		for i, name := range []string{"one", "two", "three"} {
			f, err := os.Create(filepath.Join(dir, name))
			if err == nil {
				_, err = f.WriteString(name)
			}
			if err == nil && i == 1 {
				err = a.Send(long)
			}
			if err == nil {
				err = a.Send(name, int(f.Fd()))
			}
			f.Close()
			if err != nil {
				sent <- err
				return
			}
		}
		sent <- a.Close()
	}()
	for _, want := range []string{"one", long, "two", "three"} {
		var got string
		files, err := b.Receive(&got)
		if err != nil || got != want {
			t.Fatalf("got %.20q, %v; want %.20q", got, err, want)
		}
		if want == long {
			if len(files) > 0 {
				t.Error("files came with a message that had none")
			}
			continue
		}
		if len(files) != 1 {
			t.Fatalf("%d files came with %s", len(files), want)
		}
		content := make([]byte, 10)
		n, _ := files[0].ReadAt(content, 0)
		if string(content[:n]) != want {
			t.Errorf("with %s came a file with %q", want, content[:n])
		}
		CloseAll(files)
	}
	if err := <-sent; err != nil {
		t.Error(err)
	}
	if _, err := b.Receive(new(string)); !errors.Is(err, io.EOF) {
		t.Errorf("after the end: %v", err)
	}
}

func TestReceiveLimit(t *testing.T) {
	_, b := pair(t)
	if err := b.SetReceiveLimit(time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Receive(new(string)); !os.IsTimeout(err) {
		t.Errorf("got %v", err)
	}
}

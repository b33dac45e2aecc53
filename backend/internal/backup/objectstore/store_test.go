package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// TestMain removes the variables that could lead a test to a real service, or give it real keys.
func TestMain(m *testing.M) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			os.Unsetenv(name)
		}
	}
	os.Exit(m.Run())
}

// conformance lists what every Store must do. Each row gets an empty one.
var conformance = map[string]func(*testing.T, Store){
	"returns what was stored": func(t *testing.T, s Store) {
		for name, size := range map[string]int{"empty": 0, "g/1-a/0-1.aof.zst": 1, "a b/ü+%20&=?#": 1000, "large": 2*copyBuffer + 1} {
			put(t, s, name, noise(size))
			wantObject(t, s, name, noise(size))
			must(t, s.Stat(t.Context(), name))
		}
	},
	"stores only size bytes": func(t *testing.T, s Store) {
		must(t, s.Put(t.Context(), "a", strings.NewReader("abcdef"), 3))
		wantObject(t, s, "a", []byte("abc"))
	},
	"accepts an object again": func(t *testing.T, s Store) {
		put(t, s, "a", noise(10))
		put(t, s, "a", noise(10))
		wantNames(t, s, "", "a")
	},
	"stores nothing of a short body": func(t *testing.T, s Store) {
		wantError(t, s.Put(t.Context(), "g/a", strings.NewReader("abc"), 4), "at byte 3 of 4")
		wantNames(t, s, "")
	},
	"reports a missing object": func(t *testing.T, s Store) {
		if err := s.Stat(t.Context(), "g/a"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v", err)
		}
		if _, err := s.Get(t.Context(), "g/a"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v", err)
		}
	},
	"lists a directory and not its namesakes": func(t *testing.T, s Store) {
		for _, name := range []string{"ab/1", "a/b/2", "a/b-1", "a/1", "a-1"} {
			put(t, s, name, nil)
		}
		wantNames(t, s, "", "a-1", "a/1", "a/b-1", "a/b/2", "ab/1")
		wantNames(t, s, "a", "a/1", "a/b-1", "a/b/2")
		wantNames(t, s, "a/b/", "a/b/2")
		wantNames(t, s, "missing")
		for dir, want := range map[string]string{"": "a-1 a/ ab/", "a": "1 b-1 b/", "a/b/": "2", "missing": ""} {
			if got, err := s.Entries(t.Context(), dir); err != nil || strings.Join(got, " ") != want {
				t.Errorf("Entries(%q) = %q, %v", dir, got, err)
			}
		}
	},
	"lists the size and the time": func(t *testing.T, s Store) {
		put(t, s, "a", noise(7))
		objects, err := s.List(t.Context(), "")
		if err != nil || len(objects) != 1 || objects[0].Size != 7 || time.Since(objects[0].Modified).Abs() > time.Hour {
			t.Errorf("got %v, %v", objects, err)
		}
	},
	"deletes what exists": func(t *testing.T, s Store) {
		for _, name := range []string{"a/1", "a/2", "b/1", "b/<&>"} {
			put(t, s, name, nil)
		}
		must(t, s.Delete(t.Context()))
		must(t, s.Delete(t.Context(), "missing"))
		must(t, s.Delete(t.Context(), "a/1", "missing/1", "b/<&>", "a/2"))
		wantNames(t, s, "", "b/1")
	},
	"refuses names that could leave it": func(t *testing.T, s Store) {
		for _, name := range []string{"..", "../a", "a/../../b", "/a", "a//b", ".", "a/.b", ".a"} {
			_, get := s.Get(t.Context(), name)
			_, list := s.List(t.Context(), name)
			for _, err := range []error{get, list, s.Put(t.Context(), name, strings.NewReader(""), 0), s.Delete(t.Context(), name)} {
				wantError(t, err, "not a valid name")
			}
		}
		wantError(t, s.Delete(t.Context(), ""), "not a valid name")
	},
	"does nothing after its context has ended": func(t *testing.T, s Store) {
		put(t, s, "a", noise(100))
		ctx, cancel := context.WithCancel(t.Context())
		reader, err := s.Get(ctx, "a")
		must(t, err)
		defer reader.Close()
		cancel()
		_, read := io.ReadAll(reader)
		_, get := s.Get(ctx, "a")
		_, list := s.List(ctx, "")
		for i, err := range []error{read, get, list, s.Put(ctx, "b", strings.NewReader(""), 0), s.Delete(ctx, "a", "b")} {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("call %d: %v", i, err)
			}
		}
		wantNames(t, s, "", "a")
	},
	"ends a long Put with its context": func(t *testing.T, s Store) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		endless := readerAt(func(p []byte, _ int64) (int, error) { cancel(); return len(p), nil })
		if err := s.Put(ctx, "g/a", endless, 1<<40); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		wantNames(t, s, "")
	},
}

func TestStoresConform(t *testing.T) {
	t.Run("directory", func(t *testing.T) {
		conform(t, func(name string) Store { return open(t, filepath.Join(t.TempDir(), name), "") })
	})
	t.Run("s3", func(t *testing.T) {
		testkit.Long(t)
		server := testkit.StartS3(t)
		conform(t, func(name string) Store { return open(t, server.URL(url.PathEscape(name)), server.Credentials) })
	})
}

func conform(t *testing.T, empty func(name string) Store) {
	for name, check := range conformance {
		store := empty(name)
		t.Run(name, func(t *testing.T) { check(t, store) })
	}
}

// Writers and a lister work in one directory, which each deletion may remove.
func TestDirectoryIsSafeForConcurrentUse(t *testing.T) {
	s := Dir(t.TempDir())
	var workers sync.WaitGroup
	for w := range 3 {
		workers.Go(func() {
			for i := range 15 {
				name := fmt.Sprintf("g/e/%d-%d", w, i)
				err := s.Put(t.Context(), name, strings.NewReader("x"), 1)
				objects, listErr := s.List(t.Context(), "g")
				listed := slices.ContainsFunc(objects, func(o Object) bool { return o.Name == name })
				if err = errors.Join(err, listErr, s.Delete(t.Context(), name)); err != nil || !listed {
					t.Errorf("%s: listed %v, %v", name, listed, err)
				}
			}
		})
	}
	workers.Wait()
}

type readerAt func([]byte, int64) (int, error)

func (f readerAt) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

func noise(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, url, credentials string) Store {
	t.Helper()
	s, err := Open(url, credentials)
	must(t, err)
	return s
}

func put(t *testing.T, s Store, name string, data []byte) {
	t.Helper()
	must(t, s.Put(t.Context(), name, bytes.NewReader(data), int64(len(data))))
}

func get(ctx context.Context, s Store, name string) ([]byte, error) {
	reader, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	return io.ReadAll(reader)
}

func wantObject(t *testing.T, s Store, name string, want []byte) {
	t.Helper()
	if got, err := get(t.Context(), s, name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s: got %d bytes and %v, want the %d that were stored", name, len(got), err, len(want))
	}
}

func wantNames(t *testing.T, s Store, dir string, want ...string) {
	t.Helper()
	objects, err := s.List(t.Context(), dir)
	var got []string
	for _, o := range objects {
		got = append(got, o.Name)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("List(%q) = %q, %v; want %q", dir, got, err, want)
	}
}

// wantError requires an error of one line that contains all the parts.
func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want one line with %q", err, part)
		}
	}
}

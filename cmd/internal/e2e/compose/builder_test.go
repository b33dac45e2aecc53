package compose

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

// builder is an image that is made of this machine's toolchain and modules, because pulling one needs a network.
type builder struct {
	t    *testing.T
	name string
}

// newBuilder returns the name of a builder, which is removed with the test.
func newBuilder(t *testing.T) string {
	b := &builder{t: t, name: fmt.Sprintf("holdfast-test-%d-builder", os.Getpid())}
	t.Cleanup(func() {
		exec.Command("docker", "image", "prune", "-f", "--filter", "label="+b.label()).Run()
		exec.Command("docker", "rmi", "-f", b.name).Run() // it does not exist if the import has failed
	})
	b.load()
	return b.name
}

func (b *builder) load() {
	b.t.Helper()
	compiled := b.compile()
	cmd := exec.CommandContext(b.t.Context(), "docker", "import",
		"-c", "ENV PATH=/usr/local/go/bin GOPATH=/go GOCACHE=/tmp/cache HOME=/tmp GOPROXY=off",
		"-c", "LABEL "+b.label(), "-", b.name)
	in, err := cmd.StdinPipe()
	if err != nil {
		b.t.Fatal(err)
	}
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	packed := b.packToolchain(in, compiled)
	in.Close()
	if err := cmd.Wait(); err != nil || packed != nil {
		b.t.Fatalf("docker import: %v, %v: %s", packed, err, &said)
	}
}

// label marks the builder and what is built on it, so that remove finds it.
func (b *builder) label() string { return "holdfast.test=" + b.name }

// compile compiles the program as the Dockerfile does, and returns the files of Go's build cache that hold its
// packages. The builder image gets them, so that nothing is compiled through the container's file system.
func (b *builder) compile() (files []string) {
	b.t.Helper()
	cache := goEnv(b.t, "GOCACHE")
	for _, pkg := range b.packages("{{if .Export}}{{.BuildID}}:{{.Export}}{{end}}", "-export") {
		// A build ID begins with a prefix of the hash that names the cache's index entry for the package.
		id, archive, _ := strings.Cut(pkg, ":")
		action, _, _ := strings.Cut(id, "/")
		prefix, err := base64.RawURLEncoding.DecodeString(action)
		if err != nil || len(prefix) == 0 {
			b.t.Fatalf("unexpected build ID %q: %v", id, err)
		}
		entries, _ := filepath.Glob(filepath.Join(cache, hex.EncodeToString(prefix[:1]), hex.EncodeToString(prefix)+"*-a"))
		files = append(append(files, archive), entries...)
	}
	return files
}

// packToolchain writes what a build of the program needs: the toolchain, the
// modules' sources, the module cache's notes about them, and the compiled packages.
func (b *builder) packToolchain(w io.Writer, compiled []string) error {
	out := tar.NewWriter(w)
	if err := out.WriteHeader(&tar.Header{Name: "tmp/", Typeflag: tar.TypeDir, Mode: 0o1777}); err != nil {
		return err
	}
	goroot, modules := goEnv(b.t, "GOROOT"), goEnv(b.t, "GOMODCACHE")
	tools := "pkg/tool/" + goEnv(b.t, "GOOS") + "_" + goEnv(b.t, "GOARCH") + "/"
	for _, part := range []string{"bin/go", tools + "compile", tools + "asm", tools + "link", "pkg/include", "src/go.mod", "src/vendor/modules.txt", "go.env", "VERSION"} {
		if err := pack(out, filepath.Join(goroot, part), filepath.Join("usr/local/go", part)); err != nil {
			return err
		}
	}
	for _, file := range compiled {
		if err := packFile(out, file, filepath.Join("tmp/cache", filepath.Base(filepath.Dir(file)), filepath.Base(file))); err != nil {
			return err
		}
	}
	if err := pack(out, filepath.Join(modules, "cache/download"), "go/pkg/mod/cache/download"); err != nil {
		return err
	}
	packed := make(map[string]bool)
	for _, dir := range b.packages("{{with .Module}}{{if not .Main}}{{.Dir}}{{end}}{{end}}") {
		inside, err := filepath.Rel(modules, dir)
		if err != nil || packed[dir] {
			continue
		}
		packed[dir] = true
		if err := pack(out, dir, filepath.Join("go/pkg/mod", inside)); err != nil {
			return err
		}
	}
	for _, dir := range b.packages("{{if .Standard}}{{.Dir}}{{end}}") {
		files, err := filepath.Glob(filepath.Join(dir, "*.*"))
		for _, file := range files {
			inside, _ := filepath.Rel(goroot, file)
			err = errors.Join(err, packFile(out, file, filepath.Join("usr/local/go", inside)))
		}
		if err != nil {
			return err
		}
	}
	return out.Close()
}

// packages applies a go list template to each package of the program, with the Dockerfile's build settings.
func (b *builder) packages(format string, flags ...string) []string {
	b.t.Helper()
	cmd := exec.CommandContext(b.t.Context(), "go", slices.Concat([]string{"list", "-deps", "-f", format}, flags, []string{"./cmd/holdfast"})...)
	cmd.Dir, cmd.Stderr = harness.Repository(b.t), b.t.Output()
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false -trimpath -gcflags=all=-dwarf=false")
	out, err := cmd.Output()
	if err != nil {
		b.t.Fatal(err)
	}
	return strings.Fields(string(out))
}

// pack adds a file or a tree under a new name, without the archives that
// modules were unpacked from.
func pack(out *tar.Writer, from, to string) error {
	return filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(path, ".zip") {
			return err
		}
		inside, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		return packFile(out, path, filepath.Join(to, inside))
	})
}

// packFile adds a file under a new name. It ignores special files.
func packFile(out *tar.Writer, path, name string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	header.Name = name
	if err := out.WriteHeader(header); err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(out, f)
	return err
}

func goEnv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

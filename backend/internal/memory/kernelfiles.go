package memory

import (
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// kernelFiles reads small files that the kernel generates on each read. It keeps them open, because
// opening costs more than reading and would dominate an idle node's CPU use.
type kernelFiles struct {
	root string // directory that file names are relative to: "/", except in tests

	mu     sync.Mutex
	opened map[string]*os.File
	buf    []byte
}

// longestFile is the size of the read buffer. It exceeds the size of any file that kernelFiles keeps
// open; memory.stat has about 2 kB.
const longestFile = 16 << 10

func newKernelFiles(root string) *kernelFiles {
	return &kernelFiles{root: root, opened: map[string]*os.File{}, buf: make([]byte, longestFile)}
}

// read returns the content of a file, or "" if it does not exist.
func (k *kernelFiles) read(name string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	f := k.opened[name]
	if f == nil {
		var err error
		if f, err = os.Open(filepath.Join(k.root, name)); err != nil {
			return ""
		}
		k.opened[name] = f
	}
	n, err := unix.Pread(int(f.Fd()), k.buf, 0)
	if err != nil { // for example, the process left the control group, which was then removed
		return ""
	}
	return string(k.buf[:n])
}

// readOnce reads a file of any length without keeping it open.
func (k *kernelFiles) readOnce(name string) string {
	text, _ := os.ReadFile(filepath.Join(k.root, name))
	return string(text)
}

func (k *kernelFiles) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, f := range k.opened {
		f.Close()
	}
	clear(k.opened)
}

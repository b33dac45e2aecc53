package scriptqueue

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// headSize is how much of a file the kernel searches for the #! line.
const headSize = 256

// convertedText returns a script as UTF-8 with LF line endings if a byte-order mark, UTF-16 or CRLF would keep the kernel
// from running it. For any other file it returns "".
func convertedText(path string) (string, error) {
	if unix.Access(path, unix.R_OK|unix.X_OK) != nil {
		return "", nil // the kernel decides: a program may be executable without being readable
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	r := bufio.NewReader(f)
	head, _ := r.Peek(headSize) // the file may be shorter
	line, _, _ := strings.Cut(string(head), "\n")
	runsUnchanged := strings.HasPrefix(line, "#!") && !strings.ContainsAny(line, "\r\x00")
	if runsUnchanged || !strings.HasPrefix(conf.DecodeText(head), "#!") {
		return "", nil
	}
	data, err := io.ReadAll(r)
	return strings.ReplaceAll(conf.DecodeText(data), "\r\n", "\n"), err
}

// interpreterOf returns the program in a script's #! line, and its argument if it has one.
func interpreterOf(text string) []string {
	line, _, _ := strings.Cut(strings.TrimPrefix(text, "#!"), "\n")
	line = strings.TrimSpace(line)
	if i := strings.IndexAny(line, " \t"); i >= 0 {
		return []string{line[:i], strings.TrimSpace(line[i:])}
	}
	return []string{line}
}

// start starts a script. If the script needs conversion, its interpreter reads a copy in memory, so that no directory has
// to be writable.
func start(cmd *exec.Cmd) error {
	text, err := convertedText(cmd.Path)
	if err != nil {
		return err
	}
	if text == "" {
		return cmd.Start()
	}
	fd, err := unix.MemfdCreate("script", unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	converted := os.NewFile(uintptr(fd), cmd.Path)
	defer converted.Close()
	if _, err := converted.WriteAt([]byte(text), 0); err != nil {
		return err
	}
	cmd.Args = slices.Concat(interpreterOf(text), []string{"/dev/fd/3"}, cmd.Args[1:])
	cmd.Path, cmd.ExtraFiles = cmd.Args[0], []*os.File{converted}
	return cmd.Start()
}

package backup

import (
	"io"
	"os"
	"testing"
)

func TestSpoolMovesToAFileWithoutAName(t *testing.T) {
	s := &spool{dir: t.TempDir(), memory: 5, tmpfs: 100}
	defer s.close()
	want := ""
	for _, piece := range []string{"abc", "de", "f", "ghijklm"} {
		if _, err := io.WriteString(s, piece); err != nil {
			t.Fatal(err)
		}
		want += piece
		got, err := io.ReadAll(io.NewSectionReader(s, 0, s.size))
		if err != nil || string(got) != want || len(s.head) > 5 {
			t.Fatalf("the spool has %q, %d bytes of it in memory, want %q: %v", got, len(s.head), want, err)
		}
	}
	if names, _ := os.ReadDir(s.dir); len(names) > 0 {
		t.Errorf("the directory has %v", names)
	}
}

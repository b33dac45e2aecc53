package conf

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

func TestPutDoesNotWaitForTheFile(t *testing.T) {
	for name, access := range map[string]func(*Settings[NodeConfig]){
		"RewriteOnly":  func(s *Settings[NodeConfig]) { _ = s.RewriteOnly("save") },
		"AfterRewrite": func(s *Settings[NodeConfig]) { _, _ = s.AfterRewrite() },
	} {
		s := Of(Default[NodeConfig]())
		s.file = filepath.Join(t.TempDir(), "node.toml")
		if err := syscall.Mkfifo(s.file, 0o600); err != nil {
			t.Fatal(err)
		}
		var reader sync.WaitGroup
		reader.Go(func() { access(s) })
		pipe, err := os.OpenFile(s.file, os.O_WRONLY, 0) // returns when the reader has the file open
		if err != nil {
			t.Fatal(err)
		}
		os.Remove(s.file)
		rescue := time.AfterFunc(10*time.Second, func() { pipe.Close() })
		if err := s.Put(Pair{"replicaof", "127.0.0.1 1"}); !rescue.Stop() || err != nil {
			t.Errorf("Put has waited for %s, or failed: %v", name, err)
		}
		pipe.Close()
		reader.Wait()
	}
}

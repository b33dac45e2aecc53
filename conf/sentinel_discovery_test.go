package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhichSentinelListensEverywhere(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		file, text, flags string
		want              bool
	}{
		{"s.conf", "protected-mode no", "", true},
		{"s.conf", "", "", false},
		{"s.conf", "", "--protected-mode no", false},
		{"s.conf", "protected-mode yes", "", false},
		{"s.conf", "protected-mode no", "--protected-mode yes", false},
		{"s.conf", "protected-mode no\nbind 127.0.0.1", "", false},
		{"s.conf", "protected-mode no", "--bind 127.0.0.1", false},
		{"s.conf", "protected-mode no\nsentinel raft-single yes", "", false},
		{"s.conf", "protected-mode no\nsentinel raft-timeout 300", "", false},
		{"s.conf", "protected-mode no", "--raft.id a --raft.members a=h:1 b=h:2", false},
		{"s.toml", "protected-mode = false", "", false},
	} {
		s, err := Load[SentinelConfig](write(t, c.file, c.text+"\n"), strings.Fields(c.flags+" --monitor.m.master 127.0.0.1:1"))
		if err != nil {
			t.Fatal(err)
		}
		warns := strings.Contains(fmt.Sprint(s.Warnings()), "listens on all addresses")
		equal(t, fmt.Sprint(c), []bool{s.Config().Bind[0] == "*", warns}, []bool{c.want, c.want})
	}
}

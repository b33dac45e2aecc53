package memory

import (
	"os"
	"strconv"
	"strings"
)

// Score is the score by which the kernel chooses the process that it kills when memory runs out
// (oom_score_adj). The zero value leaves the score alone.
type Score struct {
	changed  bool // this process has changed its score
	original int
}

const scoreFile = "/proc/self/oom_score_adj"

// Changed reports whether Set has changed the process's oom_score_adj and Restore has not undone it.
func (s *Score) Changed() bool { return s.changed }

// Set sets the process's oom_score_adj to value or, if relative is true, to its original score plus
// value.
func (s *Score) Set(value int, relative bool) error {
	if !s.changed {
		text, err := os.ReadFile(scoreFile)
		if err != nil {
			return err
		}
		if s.original, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
			return err
		}
	}
	if relative {
		value += s.original
	}
	if err := writeScore(value); err != nil {
		return err
	}
	s.changed = true
	return nil
}

// Restore sets the score back to the original one.
func (s *Score) Restore() error {
	if !s.changed {
		return nil
	}
	s.changed = false
	return writeScore(s.original)
}

// writeScore writes a score, within the kernel's bounds.
func writeScore(score int) error {
	return os.WriteFile(scoreFile, []byte(strconv.Itoa(min(max(score, -1000), 1000))), 0)
}

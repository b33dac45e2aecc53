package repl

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
)

// kind classifies a command in the replication stream: a command to execute, a control command such as
// SELECT or MULTI, or a PING that carries Holdfast metadata.
type kind int

const (
	isCommand kind = iota
	isSelect
	isMulti
	isExec
	isPing
	isMark
	isReplies
	isReceived
	isEpoch
	isCommitRecord
	isAcked
	isClock
	isBackup
	isSetup
	isCompare
	isGetAck
	isFiller
	isSkipped
)

func (s *splitter) classify(args [][]byte) (kind, error) {
	switch {
	case len(args) == 0:
		return isPing, nil // a bare newline
	case s.req.Inline():
		return 0, errors.New("unexpected inline command")
	case is(args[0], "select") && len(args) == 2:
		db, err := strconv.Atoi(string(args[1]))
		if err != nil || db < 0 {
			return 0, fmt.Errorf("SELECT %q", args[1])
		}
		s.db = db
		return isSelect, nil
	case is(args[0], "multi"):
		if s.multi {
			return 0, errors.New("MULTI inside MULTI")
		}
		return isMulti, nil
	case is(args[0], "exec"):
		if !s.multi {
			return 0, errors.New("EXEC without MULTI")
		}
		return isExec, nil
	case is(args[0], "ping"):
		return pingKind(args), nil
	case is(args[0], "replconf"):
		if len(args) > 1 && is(args[1], "getack") {
			return isGetAck, nil
		}
		return isPing, nil
	}
	return isCommand, nil
}

// IsControl reports whether readers of the stream pass over a command of this name instead of executing it.
func IsControl(name []byte) bool {
	return is(name, "ping") || is(name, "replconf") || is(name, "select")
}

func pingKind(args [][]byte) kind {
	if len(args) == 2 {
		if IsMark(args[1]) {
			return isMark
		}
		if _, ok := RepliesContent(args[1]); ok {
			return isReplies
		}
		if bytes.HasPrefix(args[1], []byte(receivedPrefix)) {
			return isReceived
		}
		if _, _, ok := ParseEpochPayload(args[1]); ok {
			return isEpoch
		}
		if _, ok := ParseCommitRecord(args[1]); ok {
			return isCommitRecord
		}
		if _, ok := parseAcked(args[1]); ok {
			return isAcked
		}
		if bytes.HasPrefix(args[1], []byte(clockPrefix)) {
			return isClock
		}
		if _, ok := ParseBackupRecord(args[1]); ok {
			return isBackup
		}
		if _, ok := SetupContent(args[1]); ok {
			return isSetup
		}
		if bytes.HasPrefix(args[1], []byte(comparePrefix)) {
			return isCompare
		}
		switch string(args[1]) {
		case FillerPayload:
			return isFiller
		case skippedPayload:
			return isSkipped
		}
	}
	return isPing
}

// is reports whether word equals name regardless of case. name is in lower case.
func is(word []byte, name string) bool {
	if len(word) != len(name) {
		return false
	}
	for i := range word {
		if word[i]|0x20 != name[i] {
			return false
		}
	}
	return true
}

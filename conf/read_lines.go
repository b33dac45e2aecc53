package conf

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// reader parses the configuration files and flags of one component into settings, and collects the
// errors that it finds.
type reader struct {
	part      Part
	workDir   string // base directory of relative file names; empty: the working directory
	stdin     io.Reader
	edited    map[string]string // maps a file name to a text that is read instead of the file on disk
	texts     fileTexts         // what was read from the disk
	settings  []setting
	ignored   []Warning // warnings found while reading, such as for sentinel.conf lines without effect
	problems  problems
	nesting   int
	generated bool // `holdfast serve` writes the file
	byRedis   bool // a file contains the marker line that Redis adds in CONFIG REWRITE
	inLines   bool // at least one file is in redis.conf syntax rather than TOML

	discovered Discovery // what redis-sentinel has saved about the sentinels
}

// maxNesting limits include, so that a file that includes itself causes an error and not a
// stack overflow.
const maxNesting = 16

// Stdin is the file name that means standard input, as for redis-server.
const Stdin = "-"

// file reads one configuration file: as TOML if its name ends in .toml, and otherwise in redis.conf
// syntax.
func (r *reader) file(name string) error {
	data, err := r.content(name)
	if err != nil {
		return err
	}
	r.text(name, data)
	return nil
}

func (r *reader) text(name, data string) {
	if inRedisSyntax(name) {
		r.inLines = true
		r.lines(name, data)
	} else {
		r.toml(name, data)
	}
}

func (r *reader) content(name string) (string, error) {
	if text, ok := r.edited[name]; ok {
		return text, nil
	}
	if name == Stdin && r.stdin != nil {
		data, err := io.ReadAll(r.stdin)
		return DecodeText(data), err
	}
	text, err := ReadText(inDir(r.workDir, name))
	if r.texts == nil {
		r.texts = fileTexts{}
	}
	r.texts[absolute(r.workDir, name)] = text
	return text, err
}

// absolute is like inDir, but uses the working directory if dir is empty.
func absolute(dir, name string) string {
	if dir == "" {
		dir, _ = os.Getwd() // on failure, the name stays relative
	}
	return inDir(dir, name)
}

// inDir resolves a relative file name against dir.
func inDir(dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

// lines parses a file in redis.conf syntax: each line holds one directive and its arguments, "#"
// starts a comment line, and "include" reads other files.
func (r *reader) lines(name, data string) {
	number := 0
	for line := range strings.SplitSeq(data, "\n") {
		number++
		line = strings.Trim(line, blanks)
		if line == "" || line[0] == '#' {
			r.byRedis = r.byRedis || line == rewrittenByRedis
			continue
		}
		at := Place{name, number}
		words, ok := SplitArgs(line)
		if !ok {
			r.problems.add(at, "", redisText("Unbalanced quotes in configuration line"))
			continue
		}
		r.directive(at, inLines, strings.ToLower(words[0]), words[1:])
	}
}

// isSentinelMode reports whether an option is the flag that makes redis-server start as a sentinel.
func isSentinelMode(words []string) bool {
	return len(words) == 1 && strings.EqualFold(words[0], "sentinel")
}

const errNotSentinel = redisText("sentinel directive while not in sentinel mode: start it with `holdfast sentinel`")

// directive processes one line or flag. "include" and "sentinel" lines get special handling.
func (r *reader) directive(at Place, from syntax, key string, words []string) {
	switch {
	case key == "include":
		r.include(at, words)
	case key != "sentinel":
		r.settings = append(r.settings, setting{at: at, syntax: from, key: key, words: words})
	case r.part != Sentinel:
		r.problems.add(at, key, errNotSentinel)
	case len(words) > 0:
		r.sentinelLine(at, from, words)
	}
}

// include reads the files named by an include directive, as if their lines stood in its place. As in
// Redis, a wildcard pattern may match no file, and relative names are resolved against the working
// directory.
func (r *reader) include(at Place, words []string) {
	if len(words) != 1 {
		r.problems.add(at, "include", errArgs)
		return
	}
	if r.nesting++; r.nesting > maxNesting {
		r.problems.add(at, "include", fmt.Errorf("files include each other more than %d deep", maxNesting))
		r.nesting--
		return
	}
	defer func() { r.nesting-- }()
	names := []string{words[0]}
	if strings.ContainsAny(words[0], "*?[") {
		var err error
		if names, err = filepath.Glob(inDir(globEscaper.Replace(r.workDir), words[0])); err != nil {
			r.problems.add(at, "include", err)
		}
		names = slices.DeleteFunc(names, isClutter)
	}
	for _, name := range names {
		if err := r.file(name); err != nil {
			r.problems.add(at, "include", err)
		}
	}
}

var globEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)

// isClutter reports whether a match of an include pattern cannot be a configuration file: a directory, such as ..data in a
// Kubernetes volume, or a hidden file without text, such as an editor's lock or swap file.
func isClutter(name string) bool {
	if strings.HasPrefix(filepath.Base(name), ".") {
		text, err := ReadText(name)
		return err != nil || strings.Contains(text, "\x00")
	}
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

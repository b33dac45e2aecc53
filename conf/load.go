package conf

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// Load reads the configuration of the component that C belongs to. Later sources override earlier
// ones: the defaults, the environment, the file, standard input (if the last element of flags is "-"),
// and the flags (--key and its values). The file argument may be "" for no file or "-" for standard
// input. The error lists every problem found, each with its location.
func Load[C Config](file string, flags []string) (*Settings[C], error) {
	return load[C](file, flags, os.Stdin)
}

// New is Load without a file, for tests and tools.
func New[C Config](flags ...string) (*Settings[C], error) { return load[C]("", flags, nil) }

// Preview returns the configuration that Load would find in file after Rewrite had made the changes. A missing
// file counts as empty. Preview writes nothing, and so works on a full disk.
func Preview[C Config](file string, changes ...Change) (*C, error) {
	cfg, _, err := PreviewWithWarnings[C](file, changes...)
	return cfg, err
}

// PreviewWithWarnings is like Preview, and also returns what Settings.Warnings would.
func PreviewWithWarnings[C Config](file string, changes ...Change) (*C, []Warning, error) {
	text, err := readRestored(file)
	if err == nil || errors.Is(err, os.ErrNotExist) {
		text, err = edit(file, text, partOf[C](), changes)
	}
	if err != nil {
		return nil, nil, err
	}
	s, err := loadBy[C](reader{part: partOf[C](), edited: map[string]string{file: text}}, file, nil)
	if err != nil {
		return nil, nil, err
	}
	return s.Config(), s.Warnings(), nil
}

func load[C Config](file string, flags []string, stdin io.Reader) (*Settings[C], error) {
	return loadBy[C](reader{part: partOf[C](), stdin: stdin}, file, flags)
}

func loadBy[C Config](r reader, file string, flags []string) (*Settings[C], error) {
	if file != "" {
		if err := r.file(file); err != nil {
			return nil, fmt.Errorf("cannot read the configuration: %w", err)
		}
	}
	if last := len(flags) - 1; last >= 0 && flags[last] == Stdin {
		if err := r.file(Stdin); err != nil {
			return nil, fmt.Errorf("cannot read the configuration: %w", err)
		}
		flags = flags[:last]
	}
	r.flags(flags)
	cfg, said := assembled[C](&r, file)
	if err := said.problems.err(); err != nil {
		return nil, err
	}
	s := Of(*cfg)
	s.file, s.flags, s.warnings, s.secretFiles = file, flags, said.warnings, said.secretFiles
	if r.inLines {
		s.inLines, s.byRedis, s.leftToDefault = true, r.byRedis, said.leftToDefault()
	}
	s.workDir, _ = os.Getwd() // on failure, relative names use the working directory at the time of use
	s.origins.generated, s.edits.applied = r.generated, r.texts
	s.noteOrigins(said)
	for _, v := range said.all {
		if v.directive.Inert != "" {
			s.now.Load().keepInert(v.directive, combine(v.directive, v.texts))
		}
	}
	return s, nil
}

// assembled builds the configuration from the settings that r has read, and collects their errors.
func assembled[C Config](r *reader, file string) (*C, *allSources) {
	said := gather(r.part, r.settings)
	said.workDir, said.discovered = r.workDir, r.discovered
	said.problems = append(r.problems, said.problems...)
	said.warnings = append(r.ignored, said.warnings...)
	cfg := fill[C](said)
	if len(said.problems) == 0 { // cross-checks on invalid values would only add noise
		validate(said, file, cfg)
	}
	return cfg, said
}

// PrepareDir creates the directory, with permissions 0700, if it is missing, checks that files
// can be written there, and returns its absolute path. A full disk passes the check: it is no mistake in the
// configuration, and a component has to start on it.
func PrepareDir(dir string) (string, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("dir %s: %w", dir, err)
	}
	if err := os.MkdirAll(abs, 0o700); err != nil {
		return "", fmt.Errorf("cannot create dir %s: %w", abs, err)
	}
	probe, err := os.CreateTemp(abs, ".writable-*")
	if isFull(err) {
		return abs, nil
	}
	if err != nil {
		return "", fmt.Errorf("cannot write to dir %s: %w", abs, err)
	}
	defer os.Remove(probe.Name())
	return abs, probe.Close()
}

// Unwritable reports whether err means that a disk is full, has no free inodes, or is read-only. The same
// write may then succeed later.
func Unwritable(err error) bool { return isFull(err) || errors.Is(err, syscall.EROFS) }

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

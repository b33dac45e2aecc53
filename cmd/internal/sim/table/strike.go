package main

import (
	"bytes"
	"os"
	"path"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/conf"
)

// find returns the victim's files that match a pattern below the data directory.
func (t *trial) find(pattern string) []string {
	return slices.DeleteFunc(t.victim.Files(deploy.Dir), func(file string) bool {
		matches, err := path.Match(path.Join(deploy.Dir, pattern), file)
		must(err)
		return !matches
	})
}

// remember keeps the file's content for kernel.Older. For a file that never changes under its name, such as a base, the
// predecessor is the older version.
func (t *trial) remember() {
	for _, file := range t.find(t.pattern) {
		content, _ := t.victim.ReadFile(file)
		t.versions = append(t.versions, content)
	}
}

// plant creates a leftover. It has outdated keys, which would show if it were loaded.
func (t *trial) plant() {
	file := path.Join(deploy.Dir, t.pattern)
	t.victim.Run("cp", func() {
		must(os.MkdirAll(path.Dir(file), 0o700))
		must(conf.WriteAtomic(file, t.backup, 0o600))
	})
}

// strike damages the file. It returns false if there is none, as the row has predicted.
func (t *trial) strike() bool {
	files := t.find(t.pattern)
	if t.lacksFile() != (len(files) == 0) {
		fail("cell: the row does not fit the files %s", t.victim.Files(deploy.Dir))
	}
	if t.lacksFile() {
		return false
	}
	t.file, t.struck = files[t.r.IntN(len(files))], time.Now()
	intact, _ := t.victim.ReadFile(t.file)
	if t.is(blank) && len(intact) > 0 {
		fail("cell: %s is not blank", t.file)
	}
	if older := slices.DeleteFunc(t.versions, func(v []byte) bool { return bytes.Equal(v, intact) }); len(older) > 0 {
		t.victim.Overwrite(t.file, older[t.r.IntN(len(older))])
		t.victim.Remember(path.Dir(t.file))
		t.victim.Overwrite(t.file, intact)
	}
	for tries := 1; !t.victim.Damage(t.file, t.damage, t.r); tries++ { // a block may have been zero
		if tries == 100 {
			fail("cell: the damage does not change %s", t.file)
		}
	}
	t.content, _ = t.victim.ReadFile(t.file)
	at := 0
	for at < min(len(intact), len(t.content)) && intact[at] == t.content[at] {
		at++
	}
	from := max(at-20, 0)
	logf("%s of %s differs from byte %d of %d: %.50q was %.50q", t.file, t.victim.Name, at, len(intact), t.content[from:], intact[from:])
	return true
}

// looksTorn reports whether no batch follows the damage in an incremental file. A node may cut such an end off, as it
// does after a power failure.
func (t *trial) looksTorn() bool {
	zeroed := t.damage == kernel.ZeroedBlock || t.damage == kernel.ZeroedEnd
	rest := t.content[bytes.LastIndexByte(t.content, 0)+1:]
	return t.is(growing) && (t.damage == kernel.Cut || zeroed && !bytes.Contains(rest, []byte("#[")))
}

// isDamagedFile reports whether a file is as the damage has left the original.
func (t *trial) isDamagedFile(file string) bool {
	content, exists := t.victim.ReadFile(file)
	return path.Base(file) == path.Base(t.file) && exists == (t.damage != kernel.Missing) && bytes.Equal(content, t.content)
}

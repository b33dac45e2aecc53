package check

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/internal/format/aof"
	"holdfast/conf"
)

// ErrNotCut is wrapped by the errors that explain why a file could not be truncated to the requested time.
var ErrNotCut = errors.New("not cut")

// AOFOptions selects the repairs that AOF makes in addition to checking.
type AOFOptions struct {
	// Fix truncates the last file after its last complete command or transaction. The removed bytes
	// are saved in the file that AOFReport.Kept names.
	Fix bool
	// Until is a Unix time in seconds. If it is not 0, the last file is truncated at the first
	// timestamp annotation after that time. The removed bytes are saved but not checked. If the
	// timestamps do not show that all remaining data is from that time or earlier, nothing is truncated,
	// and the error wraps ErrNotCut.
	Until    int64
	Progress Progress
}

// AOFReport is the result of checking an append-only file.
type AOFReport struct {
	Manifest bool // a manifest lists the files
	Files    []Report
	Kept     string // path of the file in which the truncated bytes were saved; empty if nothing was truncated
	// Member is the directory of the node, if the files were truncated at a time and the node belongs to a
	// group. It would receive the removed writes again from the other nodes.
	Member string
}

// AOF checks an append-only file: all files that a manifest lists, or a single one. It stops at the first error.
func AOF(name string, o AOFOptions) (AOFReport, error) {
	var report AOFReport
	files, manifest, err := filesOf(name)
	if err != nil {
		return report, err
	}
	report.Manifest = manifest
	at := position{files: aof.Sequence{Until: o.Until}}
	for i, file := range files {
		file.until = o.Until
		r, err := command(file, &at, o.Progress)
		report.Files = append(report.Files, r)
		last := i == len(files)-1
		var late *aof.Late
		var f *Fault
		switch {
		case err == nil:
			continue
		case errors.As(err, &late):
			if !manifest && late.Unix == o.Until+1 { // a lone file may begin with a base, which has no timestamp
				at.untimed = ""
			}
			if report.Kept, err = cutLate(r, late, o.Until, last, &at.remainder); err == nil {
				report.Member = memberDir(name)
			}
		case o.Fix && errors.As(err, &f):
			report.Kept, err = repair(f, last)
		}
		return report, err
	}
	if o.Until != 0 {
		err = at.check(o.Until)
	}
	return report, err
}

// part is a file to check.
type part struct {
	name  string
	base  bool
	until int64
}

// filesOf returns the files to check, and reports whether they come from a manifest.
func filesOf(name string) (files []part, manifest bool, err error) {
	text, err := head(name)
	if err != nil {
		return nil, false, err
	}
	if !strings.EqualFold(filepath.Ext(name), ".manifest") && !strings.HasPrefix(conf.DecodeText(text), "file ") {
		return []part{{name: name}}, false, nil
	}
	if text, err = os.ReadFile(name); err != nil {
		return nil, true, err
	}
	m, err := aof.ParseManifest(text)
	if err != nil {
		return nil, true, &Fault{File: name, Err: err}
	}
	dir := filepath.Dir(name)
	if m.Base != nil {
		files = append(files, part{name: filepath.Join(dir, m.Base.Name), base: true})
	}
	for _, p := range m.Incr {
		files = append(files, part{name: filepath.Join(dir, p.Name)})
	}
	return files, true, nil
}

func head(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, 5)
	n, err := io.ReadFull(f, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = nil
	}
	return b[:n], err
}

// command checks one append-only file, which contains commands, optionally preceded by an RDB
// snapshot.
func command(of part, at *position, p Progress) (Report, error) {
	name := of.name
	in, size, file, err := open(name, p)
	if err != nil {
		return Report{File: name, Base: of.base}, err
	}
	defer file.Close()
	c := counter{Report: Report{File: name, Base: of.base, Size: size}, names: make(tally), at: at}
	err = at.files.Read(in, filepath.Base(name), of.base, &c)
	if stat, err := os.Stat(name); err == nil && of.base && stat.ModTime().Unix() <= of.until {
		at.untimed = "" // nothing is appended to a base
	}
	c.Names = c.names.list()
	var f *aof.Fault
	if errors.As(err, &f) {
		_, hole := errors.AsType[*aof.Gap](f.Err)
		err = &Fault{File: name, Offset: f.At, Good: f.Good, Err: f.Err, repairable: !hole, text: c.text}
	} else if errors.Is(err, aof.ErrBase) {
		err = fmt.Errorf("the append-only files in %s are %w: %w; truncating cannot repair them: restore the data from a backup or a replica",
			filepath.Dir(name), ErrBroken, err)
	}
	return c.Report, err
}

// counter is an aof.Sink that counts keys and commands for the report.
type counter struct {
	Report
	names tally
	at    *position
	text  int64 // offset where the commands begin
}

// position is what the files read so far have shown. The replication offset is unknown until a file records it.
type position struct {
	files  aof.Sequence
	known  bool
	offset uint64
	remainder
}

// Snapshot counts the contents of an RDB base. Truncation cannot repair a corrupt base, because nothing after
// the error can be parsed.
func (c *counter) Snapshot(r *bufio.Reader) error {
	at, err := c.snapshot(r)
	if err != nil {
		return c.snapshotError(at, err)
	}
	c.text, c.Preamble, c.at.created = at, true, c.created
	return nil
}

// Unit adds one command, or the commands of one transaction, to the report.
func (c *counter) Unit(u *aof.Unit) error {
	c.at.offset += u.Size()
	c.at.unit(c.File, u)
	if len(u.Raw) > 0 {
		c.Units++
	}
	for _, cmd := range u.Commands {
		size := 0
		for _, word := range cmd.Args {
			size += len(word)
		}
		c.names.add(strings.ToLower(string(cmd.Args[0])), int64(len(cmd.Args)), int64(size))
	}
	return nil
}

// Place handles a replication offset recorded in the file. It returns an error if the offset is beyond
// the commands read so far, which means that some are missing.
func (c *counter) Place(p aof.Place) error {
	if p.For == aof.EarlierReleases {
		return nil
	}
	if c.at.known && p.Offset > c.at.offset {
		return &aof.Gap{End: c.at.offset, Begin: p.Offset}
	}
	c.at.known, c.at.offset = true, p.Offset
	return nil
}

package check

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
)

// ErrNotCut is wrapped by the errors that explain why a file could not be truncated to the requested time.
var ErrNotCut = errors.New("not cut")

// AOFOptions selects the repairs that AOF makes in addition to checking.
type AOFOptions struct {
	// Fix truncates the last file after its last complete command or transaction. The removed bytes
	// are saved in the file that AOFReport.Kept names. If the manifest has a checksum, Fix also cuts at
	// damage in an earlier incremental file, and sets the later files aside.
	Fix bool
	// AcceptEdits gives new checksums to files that are well-formed, but do not match their old ones.
	AcceptEdits bool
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
	// Member is the directory of the node, if the files were truncated at a time or got new checksums, and the node belongs to a
	// group. It would receive the removed writes again from the other nodes.
	Member   string
	Dropped  []string // paths of the files that Fix has removed from the manifest
	Accepted bool     // the files got new checksums
}

// AOF checks an append-only file: all files that a manifest lists, or a single one. It stops at the first error.
func AOF(name string, o AOFOptions) (AOFReport, error) {
	report, err := checkFiles(name, o)
	advice := aof.AcceptAdvice(err, name)
	switch {
	case o.AcceptEdits && (advice != "" || errors.As(err, new(*aof.Gap)) || errors.Is(err, aof.ErrTruncated)):
		l, err := filesOf(name)
		if err == nil {
			err = l.accept()
		}
		if err != nil {
			return report, err
		}
		report, err = checkFiles(name, o)
		report.Accepted, report.Member = true, memberDir(name)
		return report, err
	case advice != "":
		err = fmt.Errorf("%w%s", err, advice)
	}
	return report, err
}

func checkFiles(name string, o AOFOptions) (AOFReport, error) {
	var report AOFReport
	l, err := filesOf(name)
	if err != nil {
		return report, err
	}
	report.Manifest = l.manifest != nil
	at := position{files: aof.Sequence{Until: o.Until}}
	var edit error
	if o.Fix { // what follows an edit is good data, which must not be cut off
		at.files.Edited = func(f *aof.Fault) {
			edit = &Fault{File: filepath.Join(filepath.Dir(name), f.File), Offset: f.At, Good: f.Good, Err: f.Err}
		}
	}
	for i, file := range l.files {
		file.until = o.Until
		r, err := command(file, &at, o.Progress)
		if o.Fix && i > 0 && errors.Is(err, fs.ErrNotExist) && l.verified() {
			report.Dropped, err = l.dropFrom(i)
			return report, cmp.Or(err, edit)
		}
		report.Files = append(report.Files, r)
		var late *aof.Late
		var f *Fault
		switch {
		case err == nil:
			continue
		case errors.As(err, &late):
			if !report.Manifest && late.Unix == o.Until+1 { // a lone file may begin with a base, which has no timestamp
				at.untimed = ""
			}
			if report.Kept, err = cutLate(r, late, o.Until, file.Last, &at.remainder); err == nil {
				report.Member = memberDir(name)
			}
		case o.Fix && errors.As(err, &f):
			err = l.repair(i, f, &report)
		}
		return report, cmp.Or(err, edit)
	}
	if o.Until != 0 {
		err = at.check(o.Until)
	}
	return report, cmp.Or(err, edit)
}

// part is a file to check.
type part struct {
	aof.Input
	name  string
	until int64
}

// listing is the files to check.
type listing struct {
	name     string        // of the manifest, or of the only file
	manifest *aof.Manifest // nil if there is none
	files    []part
}

// verified reports whether the files come from a manifest with a checksum.
func (l *listing) verified() bool { return l.manifest != nil && l.manifest.Verified }

func filesOf(name string) (*listing, error) {
	text, err := head(name)
	if err != nil {
		return nil, err
	}
	if !strings.EqualFold(filepath.Ext(name), ".manifest") && !aof.IsManifest(text) {
		return &listing{name: name, files: []part{{Input: aof.Input{Last: true}, name: name}}}, nil
	}
	if text, err = os.ReadFile(name); err != nil {
		return nil, err
	}
	m, err := aof.ParseManifest(text)
	if err != nil {
		return nil, &Fault{File: name, Err: fmt.Errorf("%w. %s", err, aof.ManifestRemedy)}
	}
	l, parts := &listing{name: name, manifest: &m}, m.Loaded()
	for i, p := range parts {
		l.files = append(l.files, part{Input: aof.Input{Part: p, Last: i == len(parts)-1}, name: filepath.Join(filepath.Dir(name), p.Name)})
	}
	return l, nil
}

func head(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, 64)
	n, err := io.ReadFull(f, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = nil
	}
	return b[:n], err
}

// command checks one append-only file, which contains commands, optionally preceded by an RDB
// snapshot.
func command(of part, at *position, p Progress) (Report, error) {
	name, base := of.name, of.Kind == aof.Base
	in, size, file, err := open(name, p)
	if err != nil {
		return Report{File: name, Base: base}, err
	}
	defer file.Close()
	c := counter{Report: Report{File: name, Base: base, Size: size}, names: make(tally), at: at}
	of.Name, of.Data = filepath.Base(name), io.NewSectionReader(file, 0, size)
	err = at.files.Read(in, of.Input, &c)
	if stat, err := os.Stat(name); err == nil && base && stat.ModTime().Unix() <= of.until {
		at.untimed = "" // nothing is appended to a base
	}
	c.Names = c.names.list()
	var f *aof.Fault
	if errors.As(err, &f) {
		wholeBase := (base || strings.HasSuffix(name, ".base.aof")) && (f.Good == 0 || of.Size > 0)
		err = &Fault{File: name, Offset: f.At, Good: f.Good, Err: f.Err, repairable: !wholeBase && !errors.As(err, new(*fs.PathError)), text: c.text}
	} else if strings.HasSuffix(name, ".rdb") && errors.Is(err, rdb.ErrUnsupported) {
		err = c.unlessDamaged(of.Data, err)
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
	c.at.known, c.at.offset = c.placed, c.offset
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

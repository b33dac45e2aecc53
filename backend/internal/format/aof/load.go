package aof

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/internal/format/damage"
	"holdfast/backend/internal/rdb"
)

// Sink receives the contents of the files, in order. An error that it returns aborts loading.
type Sink interface {
	// Snapshot reads an RDB file from r, exactly to its end. The buffer of r has SnapshotBuffer
	// bytes.
	Snapshot(r *bufio.Reader) error
	// Unit applies one command or transaction.
	Unit(u *Unit) error
	// Place receives the replication position that the file records at this point. It returns a Gap
	// error if the data loaded so far does not reach that position. A Place for EarlierReleases is not
	// the true position.
	Place(p Place) error
}

// EditSink is a Sink that may take files which were edited by hand.
type EditSink interface {
	Sink
	// OnEdit returns the value for Sequence.Edited.
	OnEdit() func(*Fault)
}

// SnapshotBuffer is the size in bytes of the bufio.Reader passed to Sink.Snapshot. An RDB decoder that
// needs no larger buffer can use that reader directly, and so consumes nothing beyond the end of the
// snapshot.
const SnapshotBuffer = 256 << 10

// Place is a position in the replication stream. The files record a Place as an annotation wherever a
// reader cannot derive the position by counting bytes: where the replication ID changes, and after
// bytes that were not part of the stream.
type Place struct {
	ID     string
	Offset uint64
	Epoch  uint64 // epoch that the data belongs to
	For    Readers
}

const placePrefix = "#HF:"

// AppendPlace appends p to b as a "#HF:" annotation line.
func AppendPlace(b []byte, p Place) []byte {
	return fmt.Appendf(b, "%s%s:%d:%d\r\n", placePrefix, p.ID, p.Offset, p.Epoch)
}

func (a Annotation) place() (p Place, ok bool) {
	if !a.is(placePrefix) && !a.is(currentPrefix) {
		return p, false
	}
	fields := strings.Split(string(a[len(placePrefix):]), ":")
	switch {
	case len(fields) != 3:
		return p, false
	case a.is(currentPrefix):
		p.For = CurrentReleases
	case len(fields[1]) > 1 && fields[1][0] == '0':
		p.For = EarlierReleases
	}
	offset, err1 := strconv.ParseUint(fields[1], 10, 62) // 62 bits: Redis's offsets are signed and need room to grow
	epoch, err2 := strconv.ParseUint(fields[2], 10, 64)
	return Place{fields[0], offset, epoch, p.For}, err1 == nil && err2 == nil
}

// broken reports whether the annotation has the prefix of a replication position or of an omission, but
// cannot be parsed. A reader that skipped such a line would continue with a wrong position.
func (a Annotation) broken() bool {
	if a.is(omittedPrefix) {
		_, ok := a.omitted()
		return !ok
	}
	_, ok := a.place()
	return !ok && (a.is(placePrefix) || a.is(currentPrefix))
}

func (a Annotation) is(prefix string) bool { return bytes.HasPrefix(a, []byte(prefix)) }

// Late is the error that Sequence.Read returns when the rest of a file was written after the requested
// time.
type Late struct {
	At   int64 // file offset after the last command or transaction that was read
	Unix int64 // Unix time in seconds at which the data after At was written
}

func (l *Late) Error() string {
	return fmt.Sprintf("the data at offset %d was written at Unix time %d", l.At, l.Unix)
}

// Exists reports whether there is anything to load.
func (d *Dir) Exists() bool {
	m := d.Manifest()
	return m.Base != nil || len(m.Incr) > 0
}

// Total returns how many bytes there are to load.
func (d *Dir) Total() int64 {
	m := d.Manifest()
	return d.sizeOf(m.Loaded())
}

// Loaded lists the files that Load reads, in order.
func (m *Manifest) Loaded() []Part {
	if m.Base == nil {
		return m.Incr
	}
	return append([]Part{*m.Base}, m.Incr...)
}

// Load reads all files into sink. If wrap is not nil, each file is read through the reader that wrap
// returns. If mend is true (aof-load-truncated), an incomplete command or transaction at the end of
// the last file is truncated. An error contains a *damage.Error if a file is damaged or missing, and then no file
// has changed. An edited file counts as damaged, unless sink is an EditSink that takes edits.
func (d *Dir) Load(sink Sink, mend bool, wrap func(io.Reader) io.Reader) error {
	m := d.Manifest()
	parts := m.Loaded()
	var total int64
	var files Sequence
	if s, ok := sink.(EditSink); ok {
		files.Edited = s.OnEdit()
	}
	for i, p := range parts {
		began := time.Now()
		last := i == len(parts)-1
		size, err := d.loadPart(&files, Input{Part: p, Last: last}, sink, wrap)
		if err != nil {
			size, err = d.mend(p, sink, err, mend, last && p.Size == 0)
		}
		if isDamage(err) {
			return &damage.Error{File: d.file(p.Name), Err: err}
		} else if err != nil {
			return err
		}
		total += size
		if size > 0 {
			kind := "incr"
			if p.Kind == Base {
				kind = "base"
			}
			d.cfg.Log.Info(fmt.Sprintf("DB loaded from %s file %s: %.3f seconds", kind, p.Name, time.Since(began).Seconds()))
		}
	}
	d.size.Store(total)
	d.baseSize.Store(total)
	return nil
}

// mend handles err, the error from loading file p. If p is the last file, ends in an incomplete
// command or transaction, and truncation is allowed, mend truncates it and returns the new size.
// Otherwise it returns an error that explains how to repair the file.
func (d *Dir) mend(p Part, sink Sink, err error, may, last bool) (size int64, _ error) {
	var f *Fault
	if !errors.As(err, &f) {
		return 0, err
	}
	if s, ok := sink.(TearSink); ok && may && last && f.Err == ErrTruncated && !s.OnTear(d.file(p.Name), f.tear) {
		f.Err = ErrFormat
	}
	switch accept := AcceptAdvice(err, d.ManifestName()); {
	case errors.Is(err, ErrEdited), accept != "" && p.Kind == Base:
		return 0, fmt.Errorf("cannot load the append only file %w%s. Otherwise restore the data from a backup or a replica", f, accept)
	case errors.Is(err, ErrFormat), accept != "":
		return 0, fmt.Errorf("Bad file format reading the append only file %s: make a backup of your AOF file, "+
			"then use holdfast check-aof --fix %s. %w%s", p.Name, d.ManifestName(), f, accept)
	case !errors.Is(err, ErrTruncated):
		return 0, fmt.Errorf("Unrecoverable error reading the append only file %s: %w", p.Name, f)
	case may && last:
		d.cfg.Log.Warn(fmt.Sprintf("!!! Warning: short read while loading the AOF file %s!!!", p.Name))
		d.cfg.Log.Warn(fmt.Sprintf("!!! Truncating the AOF %s at offset %d !!!", p.Name, f.Good))
		if err := cutFrom(d.disk, d.file(p.Name), f.from, f.Good); err != nil {
			return 0, fmt.Errorf("Error truncating the AOF file %s: %w", p.Name, err)
		}
		d.cfg.Log.Warn(fmt.Sprintf("AOF %s loaded anyway because aof-load-truncated is enabled", p.Name))
		return d.sizeOf([]Part{p}), nil
	case may && p.Kind == Base:
		return 0, fmt.Errorf("Fatal error: the truncated file is not the last file: %w: %w", ErrBase, f)
	case may:
		return 0, fmt.Errorf("Fatal error: the truncated file is not the last file: %w. Use holdfast check-aof --fix %s", f, d.ManifestName())
	}
	return 0, fmt.Errorf("Unexpected end of file reading the append only file %s. You can: 1) Make a backup of your AOF file, "+
		"then use holdfast check-aof --fix %s. 2) Alternatively you can set the 'aof-load-truncated' configuration option "+
		"to yes and restart the server. %w", p.Name, d.ManifestName(), f)
}

func (d *Dir) loadPart(files *Sequence, p Input, sink Sink, wrap func(io.Reader) io.Reader) (size int64, err error) {
	f, size, err := d.disk.Open(d.file(p.Name))
	if errors.Is(err, fs.ErrNotExist) {
		remedy := "Restore it from a backup"
		if p.Kind == Incr && !d.Manifest().Verified {
			remedy += ", or remove it and all later files from the manifest to continue without their writes"
		} else if p.Kind == Incr {
			remedy += ", or continue without its writes and all later ones: holdfast check-aof --fix " + d.ManifestName()
		}
		return 0, &damage.Error{File: d.file(p.Name), Err: fmt.Errorf("The append log file %s doesn't exist: No such file or directory. %s", p.Name, remedy)}
	}
	if err != nil {
		return 0, fmt.Errorf("Fatal error: can't open the append log file %s for reading: %w", p.Name, err)
	}
	defer f.Close()
	var in io.Reader = f
	if wrap != nil {
		in = wrap(f)
	}
	p.Data = io.NewSectionReader(f, 0, size)
	err = files.Read(in, p, sink)
	switch fault, ok := errors.AsType[*Fault](err); {
	case ok:
		fault.File = p.Name
	case err == nil, isDamage(err):
	case strings.HasSuffix(p.Name, ".rdb"):
		if found := rdb.Diagnose(p.Data, err); found != nil {
			err = &damage.Error{File: d.file(p.Name), Err: fmt.Errorf("%s: %w. Restore the data from a backup or a replica", p.Name, found)}
		}
	case rdb.IsMalformed(err): // of a snapshot that commands may follow
		err = &damage.Error{File: d.file(p.Name), Err: err}
	}
	return size, err
}

// LastHasUnits reports whether a unit can be read from the last incremental file. A SELECT is a unit too.
func (d *Dir) LastHasUnits() (found bool) {
	incr := d.Manifest().Incr
	if len(incr) == 0 {
		return false
	}
	f, _, err := d.disk.Open(d.file(incr[len(incr)-1].Name))
	if err != nil {
		return false
	}
	defer f.Close()
	_ = Units(f, 0, func(*Unit) error { found = true; return io.EOF }) // the error ends the reading
	return found
}

// Unselected is the database of the commands that precede the first SELECT in the input of ReadStream.
const Unselected = -1

// ReadStream is like Sequence.Read for input whose commands may be those of a replication stream, which has
// fillers. Commands that follow a snapshot without a SELECT belong to the database that its header names.
// A damaged batch is reported only after sink has received its units.
func ReadStream(in io.Reader, sink Sink) error {
	r, err := readPreamble(in, sink.Snapshot)
	if err != nil {
		return err
	}
	r.db, r.stream = Unselected, true
	return r.each(sink.Unit, sink.Place)
}

// readPreamble passes the snapshot at the beginning of in, if there is one, to snapshot. It returns a reader
// for the rest.
func readPreamble(in io.Reader, snapshot func(*bufio.Reader) error) (*unitReader, error) {
	counted := &counter{r: in}
	buf := bufio.NewReaderSize(counted, SnapshotBuffer)
	magic, err := buf.Peek(rdb.MagicSize)
	switch {
	case rdb.IsSnapshot(magic):
		err = snapshot(buf)
	case err == io.EOF:
		err = nil
	case err != nil:
		err = &Fault{At: counted.n, Err: err}
	}
	return newUnitReader(buf, counted.n-int64(buf.Buffered())), err
}

// Units reads part of a replication stream and passes every command or transaction to the callback. db
// is the database that is selected at the start of the input.
func Units(in io.Reader, db int, each func(*Unit) error) error {
	r := newUnitReader(bufio.NewReader(in), 0)
	r.db, r.stream = db, true
	return r.each(each, func(Place) error { return nil })
}

func (r *unitReader) each(unit func(*Unit) error, place func(Place) error) error {
	var last batchLength
	for {
		u, note, err := r.next()
		if u != nil {
			last.add(&r.batch, u)
		} else if r.unit.Omitted = last.shortfall(&r.batch, note); r.unit.Omitted > 0 {
			u = r.build()
			u.Belated = true
		}
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case u != nil:
			if err := unit(u); err != nil {
				return err
			}
			continue
		}
		if p, ok := note.place(); ok {
			if err := place(p); err != nil {
				return &Fault{Good: r.unit.Start, At: r.at, Err: err}
			}
		}
	}
}

type counter struct {
	r io.Reader
	n int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

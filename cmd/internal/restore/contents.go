package restore

import (
	"cmp"
	"context"
	"io"
	"maps"
	"strings"

	"holdfast/backend/check"
)

// source is the snapshot, as far as it is in the scope.
type source struct {
	file     *io.SectionReader
	name     string
	scope    Scope
	settings map[string]string // they decide on the encodings of collections
	progress *Progress
}

// read verifies the snapshot, and calls visit with each key in the scope.
func (s *source) read(ctx context.Context, stage string, visit func(*check.Key) error) (check.Extras, error) {
	s.progress.begin(stage, Bytes, s.file.Size())
	counted := io.NewSectionReader(watchedFile{ctx, s}, 0, s.file.Size())
	return check.Keys(counted, s.name, s.settings, func(k *check.Key) error {
		if !s.scope.Has(k.DB, k.Name) {
			return nil
		}
		return visit(k)
	})
}

// watchedFile reports the progress of a pass over the snapshot, and ends it when ctx ends.
type watchedFile struct {
	ctx context.Context
	*source
}

func (f watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := f.file.ReadAt(b, offset)
	f.progress.add(n)
	return n, err
}

// amount is a number of keys, with the memory that they need and about the size of their requests.
type amount struct{ keys, memory, wire int64 }

func (a *amount) add(b amount) {
	a.keys, a.memory, a.wire = a.keys+b.keys, a.memory+b.memory, a.wire+b.wire
}

// contents summarizes the keys of the snapshot that are in the scope.
type contents struct {
	check.Extras
	at      int64  // the server's time when they were counted
	live    amount // the keys that had not expired by then
	expired int64
	perDB   keyCounts // of the live keys

	samples        map[byte]sample // the smallest value of each format
	expiringFields []byte          // the name of a hash with expiring fields, or nil
	largest        struct {
		key  string
		size int64
	}
	payload []byte            // a buffer
	target  map[string]string // the server's INFO
}

type sample struct {
	key            string
	payload        string // empty if it is too large to try
	expiringFields bool
}

// verify reads the whole snapshot, and summarizes it.
func (j *job) verify(ctx context.Context) error {
	j.source.settings = j.server.settings
	err := j.countContents(ctx)
	if err != nil || !j.Settings {
		return err
	}
	restored := maps.Clone(j.server.settings)
	for _, p := range j.contents.Settings {
		if isEncodingLimit(p.Name) {
			restored[p.Name] = p.Value
		}
	}
	if maps.Equal(restored, j.server.settings) {
		return nil
	}
	j.source.settings = restored // they change how much memory the keys need
	return j.countContents(ctx)
}

func isEncodingLimit(setting string) bool {
	return strings.Contains(setting, "-max-listpack-") || setting == "set-max-intset-entries"
}

func (j *job) countContents(ctx context.Context) (err error) {
	c := contents{at: j.server.now(), perDB: keyCounts{}, samples: map[byte]sample{}, target: j.server.info}
	model := modelOf(&j.server)
	c.Extras, err = j.source.read(ctx, "Verifying "+j.source.name, func(k *check.Key) error { return c.add(k, model) })
	c.payload = nil
	j.contents = c
	return err
}

func (c *contents) add(k *check.Key, model memoryModel) error {
	if k.Ends() <= c.at {
		c.expired++
		return nil
	}
	size, err := c.noteValue(k)
	if size = max(size, int64(len(k.Name))); size > c.largest.size {
		c.largest.key, c.largest.size = string(k.Name), size
	}
	const framing = 16
	c.live.add(amount{1, model.memory(k), size + int64(len(k.Name)) + framing})
	c.perDB[k.DB]++
	return err
}

// noteValue remembers what a value demands of the server, and returns its size in a request.
func (c *contents) noteValue(k *check.Key) (size int64, err error) {
	const (
		stringFormat   = 0         // the first byte of a payload
		stringOverhead = 16        // of a payload, at most
		maxSample      = 512 << 10 // below every proto-max-bulk-len
	)
	if text, ok := k.Text(); ok && c.samples[stringFormat].payload != "" {
		return int64(len(text) + stringOverhead), nil
	}
	if c.payload, err = k.AppendDumpFor(c.payload[:0], c.target); err != nil {
		return 0, err
	}
	if c.expiringFields == nil && k.HasExpiringFields() {
		c.expiringFields = append([]byte{}, k.Name...)
	}
	format := c.payload[0]
	if old, ok := c.samples[format]; !ok || len(c.payload) < cmp.Or(len(old.payload), maxSample) {
		s := sample{key: string(k.Name), expiringFields: k.HasExpiringFields()}
		if len(c.payload) < maxSample {
			s.payload = string(c.payload)
		}
		c.samples[format] = s
	}
	return int64(len(c.payload)), nil
}

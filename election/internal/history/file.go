package history

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"holdfast/conf"
)

// FileName is the name of the file in the sentinel's dir.
const FileName = "failovers.json"

// version is the version of the history file's format. Adding fields does not require a new version.
const version = 1

// content is the JSON structure of the file.
type content struct {
	Version   int                          `json:"version"`
	Groups    map[string]Summary           `json:"groups"`
	Failovers []Failover                   `json:"failovers"`          // oldest first
	Events    map[string][]Event           `json:"events,omitempty"`   // by group, oldest first; 0.2.0 drops them
	Outlines  map[string]map[string]string `json:"settings,omitempty"` // by group and component; see Outlined
	Alive     time.Time                    `json:"alive,omitzero"`     // see Log.Alive; 0.3.0 drops it
}

// Open reads the failover history in dir. If the file cannot be read, it logs a warning and starts
// with an empty history.
func Open(dir string, log *slog.Logger) *Log {
	l := &Log{
		path: filepath.Join(dir, FileName), log: log, underWay: map[string]*Failover{},
		news: make(chan struct{}, 1), minor: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{}),
	}
	err := conf.ReadCheckedJSON(l.path, &l.content)
	switch {
	case l.content.Version > version:
		l.foreign = true
		log.Warn("The history of failovers was written by a newer version: leaving the file unchanged and keeping new failovers in memory only", "file", l.path)
		l.content = content{}
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		log.Warn("The history of failovers cannot be read: starting an empty one", "file", l.path, "error", err.Error())
		l.content = content{}
	}
	l.content.Version, l.LastAlive = version, l.content.Alive
	if l.content.Groups == nil {
		l.content.Groups = map[string]Summary{}
	}
	if l.content.Events == nil {
		l.content.Events = map[string][]Event{}
	}
	if l.content.Outlines == nil {
		l.content.Outlines = map[string]map[string]string{}
	}
	go l.write()
	return l
}

// Alive notes that the sentinel runs. That time is stored once a minute, with any event, and by Close.
func (l *Log) Alive(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.UTC().Minute() != l.content.Alive.Minute() {
		l.saveSoon()
	}
	l.content.Alive = now.UTC()
}

// saveRetry is the pause before another attempt to write the file.
const saveRetry = 5 * time.Second

// minorDelay gathers the events of an incident into one write, which would otherwise compete with raft for the disk.
const minorDelay = time.Second

// write writes the file whenever there is something new, and retries after a failure, until Close.
func (l *Log) write() {
	defer close(l.ended)
	var retry <-chan time.Time // nil unless the last write failed
	var soon <-chan time.Time  // nil unless events wait to be written
	for closed := false; !closed; {
		select {
		case <-l.news:
		case <-l.minor:
			soon = cmp.Or(soon, time.After(minorDelay))
			continue
		case <-soon:
		case <-retry:
		case <-l.quit:
			if closed = true; len(l.news)+len(l.minor) == 0 && soon == nil && retry == nil {
				return
			}
		}
		err := l.save()
		if err != nil && retry == nil {
			l.log.Warn("The history of failovers cannot be stored on disk, so a restart may lose its latest entries: check that this sentinel's dir is writable and has space", "error", err.Error())
		}
		if retry, soon = nil, nil; err != nil {
			retry = time.After(saveRetry)
		}
	}
}

func (l *Log) save() error {
	if l.foreign {
		return nil
	}
	l.mu.Lock()
	raw, err := json.Marshal(&l.content) // a time may be out of range
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return conf.WriteAtomic(l.path, conf.CheckedJSON(json.RawMessage(raw)), 0o600)
}

// closeWait limits how long Close waits for the history file to be written, in case the disk hangs.
const closeWait = 10 * time.Second

// Close saves any unsaved history and stops the writer goroutine. No failover may be added afterwards.
func (l *Log) Close() {
	l.mu.Lock()
	if !l.content.Alive.Equal(l.LastAlive) { // a sentinel that has failed to start leaves the file alone
		l.saveSoon()
	}
	l.mu.Unlock()
	close(l.quit)
	select {
	case <-l.ended:
	case <-time.After(closeWait):
	}
}

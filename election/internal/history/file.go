package history

import (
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
	Version   int                `json:"version"`
	Groups    map[string]Summary `json:"groups"`
	Failovers []Failover         `json:"failovers"` // oldest first
}

// Open reads the failover history in dir. If the file cannot be read, it logs a warning and starts
// with an empty history.
func Open(dir string, log *slog.Logger) *Log {
	l := &Log{
		path: filepath.Join(dir, FileName), log: log, underWay: map[string]*Failover{},
		news: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{}),
	}
	text, err := conf.ReadText(l.path)
	if err == nil {
		err = json.Unmarshal([]byte(text), &l.content)
	}
	switch {
	case l.content.Version > version:
		l.foreign = true
		log.Warn("The history of failovers was written by a newer version: leaving the file unchanged and keeping new failovers in memory only", "file", l.path)
		l.content = content{}
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		log.Warn("The history of failovers cannot be read: starting an empty one", "file", l.path, "error", err.Error())
		l.content = content{}
	}
	l.content.Version = version
	if l.content.Groups == nil {
		l.content.Groups = map[string]Summary{}
	}
	go l.write()
	return l
}

// write writes the file whenever there is something new, until Close.
func (l *Log) write() {
	defer close(l.ended)
	for {
		select {
		case <-l.news:
			l.save()
		case <-l.quit:
			select {
			case <-l.news:
				l.save()
			default:
			}
			return
		}
	}
}

func (l *Log) save() {
	if l.foreign {
		return
	}
	l.mu.Lock()
	raw, err := json.MarshalIndent(&l.content, "", " ")
	l.mu.Unlock()
	if err == nil {
		err = conf.WriteAtomic(l.path, append(raw, '\n'), 0o600)
	}
	if err != nil {
		l.log.Warn("The history of failovers cannot be stored on disk, so a restart may lose its latest entries: check that this sentinel's dir is writable and has space", "error", err.Error())
	}
}

// closeWait limits how long Close waits for the history file to be written, in case the disk hangs.
const closeWait = 10 * time.Second

// Close saves any unsaved history and stops the writer goroutine. No failover may be added afterwards.
func (l *Log) Close() {
	close(l.quit)
	select {
	case <-l.ended:
	case <-time.After(closeWait):
	}
}

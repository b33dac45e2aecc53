package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/conf"
)

// Certificates can be renewed at run time, for example by certbot or by a Kubernetes secret update. A
// configuration therefore checks its files when it is used, and new connections get the current certificates.
// Existing connections are not affected. If the new files are invalid, perhaps because the key has not been
// written yet, the previous certificates stay in use.

// CheckInterval is the minimum time between two checks for changed files.
const CheckInterval = time.Second

// checkWait is how long after the start of a check connections wait for it. If the disk hangs, they then use the
// loaded certificates.
const checkWait = 200 * time.Millisecond

// reloader caches a TLS configuration and rebuilds it when the directives or their files change.
type reloader struct {
	settings func() *conf.TLS
	build    builder
	loaded   atomic.Pointer[Certificates] // those of cfg
	cfg      atomic.Pointer[tls.Config]
	state    string // fingerprint of the TLS settings and files (see stateOf) at the last attempt to build cfg; owned by check

	mu        sync.Mutex
	checking  chan struct{} // closed when the running check ends; nil if none runs
	checkedAt time.Time     // when the last check began
}

// builder returns a configuration, and the certificates that it depends on.
type builder func(*conf.TLS) (*tls.Config, Certificates, error)

func newReloader(settings func() *conf.TLS, build builder) (*reloader, error) {
	r := &reloader{settings: settings, build: build, state: stateOf(settings())}
	cfg, loaded, err := build(settings())
	r.cfg.Store(cfg)
	r.loaded.Store(&loaded)
	return r, err
}

// current returns the configuration for a new connection.
func (r *reloader) current() *tls.Config {
	r.mu.Lock()
	if r.checking == nil && time.Since(r.checkedAt) >= CheckInterval {
		r.checking, r.checkedAt = make(chan struct{}), time.Now()
		go r.check()
	}
	checking, wait := r.checking, checkWait-time.Since(r.checkedAt)
	r.mu.Unlock()
	if checking != nil {
		select {
		case <-checking:
		case <-time.After(wait):
		}
	}
	return r.cfg.Load()
}

// check rebuilds the configuration if its files have changed. Only one check runs at a time.
func (r *reloader) check() {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		close(r.checking)
		r.checking = nil
	}()
	t := r.settings()
	state := stateOf(t)
	if state == r.state {
		return
	}
	r.state = state
	cfg, loaded, err := r.build(t)
	defer r.loaded.Store(&loaded)
	if err != nil {
		loaded = slices.Clone(*r.loaded.Load())
		for i := range loaded {
			loaded[i].stale = err
		}
		slog.Warn("Cannot load the changed TLS certificates, keeping the previous ones: " + err.Error())
		return
	}
	slog.Info("Reloaded the TLS certificates for new connections", "cert", t.CertFile)
	r.cfg.Store(cfg)
}

// stateOf returns a fingerprint of the directives, the files that they name, and the files in the CA directory.
func stateOf(t *conf.TLS) string {
	state := fmt.Sprintln(*t)
	for _, name := range []string{t.CertFile, t.KeyFile, t.ClientCertFile, t.ClientKeyFile, t.CACertFile, t.CACertDir} {
		if name == "" {
			continue
		}
		files := []string{name}
		inside, _ := os.ReadDir(name) // empty for a file
		for _, e := range inside {
			files = append(files, filepath.Join(name, e.Name()))
		}
		for _, f := range files {
			if info, err := os.Stat(f); err == nil {
				s, _ := info.Sys().(*syscall.Stat_t)
				state += fmt.Sprintln(f, info.Size(), info.ModTime().UnixNano(), s.Ino)
			}
		}
	}
	return state
}

package serve

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cmd/internal/argv"
	"holdfast/cmd/internal/reload"
	"holdfast/conf"
)

// rewriteEvery is the interval at which the supervisor retries to write files that the disk has refused.
const rewriteEvery = time.Second

// serveReloads handles SIGHUP and `holdfast reload` until stop is called. It also reloads once the disk
// accepts the files that writeOrPostpone has postponed.
func (m *machine) serveReloads(ctx context.Context) (stop func()) {
	requests, stopListening := reload.Listen(m.log)
	var worker sync.WaitGroup
	worker.Go(func() {
		for logged := ""; ; {
			select {
			case answer, open := <-requests:
				if !open {
					return
				}
				answer(m.logReload(m.reload(ctx)))
			case <-time.After(rewriteEvery):
				if m.outdated.Load() && m.started.Load() && m.applied.write(nil) == nil {
					m.outdated.Store(false)
					m.logReload(m.reloadComponents(ctx, kinds))
				}
				if !m.started.Load() {
					continue
				}
				if err := m.tightenTLS(ctx); err != nil && err.Error() != logged {
					logged = err.Error()
					m.log.Warn("Cannot stop taking plain connections between components yet: " + logged)
				}
			}
		}
	})
	return func() {
		stopListening()
		worker.Wait()
	}
}

// logReload logs and returns the outcome of a reload, which may be a reload.Note or reload.Overridden.
func (m *machine) logReload(err error) error {
	notes, overridden := m.notes, m.overridden.WithFlags("--dir "+argv.Quote(m.plan.dir))
	m.notes, m.overridden = nil, ""
	if err != nil {
		m.log.Warn("The reload failed: " + err.Error())
		return err
	}
	m.log.Info("All components have reloaded")
	notes = append(notes, m.plan.unapplied(m.applied)...)
	for _, note := range notes {
		m.log.Warn(note)
	}
	if len(notes) > 0 {
		return overridden.After(reload.Note(strings.Join(notes, "\n")))
	}
	return overridden.After(nil)
}

// unapplied returns what the supervisor itself has to say about the change from p to now.
func (p plan) unapplied(now plan) (notes []string) {
	if list(p.peers) != list(now.peers) && list(now.peers) != list(listedMembers(p.dir)) || list(p.join) != list(now.join) && len(now.join) > 0 {
		notes = append(notes, "The changed peers or join counts only at the first start: add a machine with its --join, and remove one with holdfast remove")
	}
	return append(notes, slices.DeleteFunc(slices.Clone(now.warnings), func(w string) bool { return slices.Contains(p.warnings, w) })...)
}

// writeOrPostpone updates the files of a member before its components start. A full or read-only disk must
// not keep them down, so they then start with the files of the last run.
func (m *machine) writeOrPostpone() error {
	err := m.plan.write(nil)
	if !conf.Unwritable(err) {
		return err
	}
	m.outdated.Store(true)
	m.log.Warn("Cannot write the changed settings, so the components start with their previous ones. "+
		"Free some space or repair the disk: they then reload automatically", "error", err.Error())
	return nil
}

// reload reads the configuration again and, if it is valid for all components, has each of them reload.
// The proxy is last, because its new process must be able to log in to the others. If a component refuses,
// the previous configuration is restored.
func (m *machine) reload(ctx context.Context) error {
	p, cfg, err := m.reread(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	r, err := newRevision(m.applied)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := r.write(p); err != nil {
		if maps.Equal(r.before, r.after) {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		return m.rollBack(ctx, r, nil, err)
	}
	m.access.Store(&cfg.access)
	for i, kind := range kinds {
		if err := m.reloadComponent(ctx, kind); err != nil {
			return m.rollBack(ctx, r, kinds[:i], err)
		}
	}
	m.applied, m.logins, m.ports = p, cfg.logins, cfg.ports(m.ports...)
	if err := m.exporter.Listen(cfg.metrics); err != nil { // all else is applied, so the reload has not failed
		m.notes = append(m.notes, err.Error())
	}
	return nil
}

// reread returns the configuration that the files and flags now describe, if a reload can apply it.
func (m *machine) reread(ctx context.Context) (p plan, _ *configs, err error) {
	if !m.started.Load() {
		return p, nil, errors.New("the components are not running, because this machine waits for its peers or is stopping: restart it instead")
	}
	if p, err = readPlan(ctx, m.args); err != nil {
		return p, nil, err
	}
	if p.dir != m.plan.dir || p.record().identity() != m.plan.record().identity() {
		return p, nil, errors.New("a reload cannot change dir, address, group or port-offset")
	}
	if !p.floating().Equal(m.plan.floating()) || p.hook() != m.plan.hook() { // the address's clients need a planned stop
		return p, nil, errors.New("a reload cannot change floating-address or its hook: restart the machines one at a time")
	}
	cfg, err := p.check(nil)
	if err != nil {
		return p, nil, err
	}
	if err := p.checkReload(ctx, m.applied); err != nil {
		return p, nil, err
	}
	if err := m.checkLogins(ctx, cfg.logins); err != nil {
		return p, nil, err
	}
	if p.caFile() != m.applied.caFile() {
		m.notes = append(m.notes, "The changed tls-group-ca takes effect at a restart: restart the machines one at a time")
		p = p.withCAOf(m.applied)
		if cfg, err = p.check(nil); err != nil {
			return p, nil, fmt.Errorf("the changed tls-group-ca takes effect at a restart, and until then: %w", err)
		}
	}
	return p, cfg, cfg.listeners(m.ports...).CheckFree()
}

// reloadComponent has a component read its file. A process that has exited is no failure, because the next
// one reads the file.
func (m *machine) reloadComponent(ctx context.Context, kind conf.Part) error {
	pid := m.services[kind].PID()
	if pid == 0 {
		return nil
	}
	err := reload.AskChild(ctx, pid)
	overridden := errors.As(err, &m.overridden)
	if note, is := errors.AsType[reload.Note](err); is {
		for line := range strings.SplitSeq(string(note), "\n") {
			m.notes = append(m.notes, kind.String()+": "+line)
		}
	} else if err != nil && !overridden && m.services[kind].PID() == pid {
		return fmt.Errorf("%s: %w", kind, err)
	}
	if kind == conf.Proxy { // a node or sentinel keeps its admin address
		m.locateAdmin(kind)
	}
	return nil
}

// reloadComponents has each of these components read its file, even if another one refuses.
func (m *machine) reloadComponents(ctx context.Context, which []conf.Part) (err error) {
	for _, kind := range which {
		err = errors.Join(err, m.reloadComponent(ctx, kind))
	}
	return err
}

// rollBack undoes a revision in the files, and in the components that have reloaded. It returns cause,
// with the outcome.
func (m *machine) rollBack(ctx context.Context, r *revision, reloaded []conf.Part, cause error) error {
	err := r.undo()
	if cfg, invalid := m.applied.check(nil); invalid == nil { // like the components, use the password file as it is now
		m.access.Store(&cfg.access)
	}
	if err = errors.Join(err, m.reloadComponents(ctx, reloaded)); err != nil {
		return fmt.Errorf("%w; the previous configuration is not fully restored: %w", cause, err)
	}
	return fmt.Errorf("the previous configuration is restored: %w", cause)
}

//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

// Package scripts decides which events trigger a group's notification-script and client-reconfig-script.
// Package scriptqueue executes them.
package scripts

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"holdfast/conf"
	"holdfast/election/internal/events"
	"holdfast/election/internal/group"
	"holdfast/election/internal/scriptqueue"
)

// The options of a group that name a script.
const (
	Notification   = "notification-script"
	ClientReconfig = "client-reconfig-script"
)

// Runner runs a group's notification script for each warning event, and its client reconfiguration script
// when the master changes. Scripts are configured per sentinel, and failovers never wait for them.
type Runner struct {
	queue *scriptqueue.Queue
	leads atomic.Bool // this sentinel is the raft leader

	mu    sync.Mutex
	paths map[scriptKey]string
}

// scriptKey identifies one script option of one group.
type scriptKey struct{ group, option string }

// New returns a Runner for the scripts in monitors and subscribes it to e.
func New(log *slog.Logger, e *events.Bus, monitors []conf.Monitor) *Runner {
	r := &Runner{}
	r.queue = scriptqueue.New(log, func(event, text string) { e.Publish("", event, text) })
	r.Load(monitors)
	e.Subscribe(r)
	return r
}

// Close stops the script queue.
func (r *Runner) Close() { r.queue.Close() }

// Jobs returns the running and queued scripts.
func (r *Runner) Jobs() []scriptqueue.Job { return r.queue.Jobs() }

// SetLeader records whether this sentinel is the leader, which is an argument of client-reconfig-script.
func (r *Runner) SetLeader(leads bool) { r.leads.Store(leads) }

// Load replaces all scripts with the configured ones, and returns the names of the options that changed.
func (r *Runner) Load(monitors []conf.Monitor) (changed []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.paths
	r.paths = map[scriptKey]string{}
	for _, m := range monitors {
		for _, o := range scriptsIn(m) {
			key := scriptKey{m.Name, o.Name}
			r.paths[key] = o.Value
			if o.Value != before[key] && !slices.Contains(changed, o.Name) {
				changed = append(changed, o.Name)
			}
		}
	}
	return changed
}

// scriptsIn returns a group's configured scripts. An empty value means none.
func scriptsIn(m conf.Monitor) []group.Option {
	return []group.Option{{Name: Notification, Value: m.NotificationScript}, {Name: ClientReconfig, Value: m.ClientReconfigScript}}
}

// Paths returns the scripts of a group, in Redis's order.
func (r *Runner) Paths(group string) (all [][2]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, option := range []string{Notification, ClientReconfig} {
		if path := r.paths[scriptKey{group, option}]; path != "" {
			all = append(all, [2]string{option, path})
		}
	}
	return all
}

// Set changes one script of a group. An empty path removes it.
func (r *Runner) Set(group, option, path string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paths[scriptKey{group, option}] = path
}

// Event implements events.Subscriber. As in Redis, only warning events trigger notification-script.
func (r *Runner) Event(group, name, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	notification, clientReconfig := scriptKey{group, Notification}, scriptKey{group, ClientReconfig}
	if path := r.paths[notification]; path != "" && events.Level(name) == slog.LevelWarn {
		r.queue.Add(path, name, text)
	}
	if path := r.paths[clientReconfig]; path != "" && name == "+switch-master" {
		r.queue.Add(path, r.reconfigArgs(text)...)
	}
	if name == "-monitor" {
		delete(r.paths, notification)
		delete(r.paths, clientReconfig)
	}
}

// reconfigArgs builds the arguments of client-reconfig-script from the text of a +switch-master event:
// the group name, this sentinel's role, the failover state, and the old and new master addresses. The
// failover state is always "start", as in Redis.
func (r *Runner) reconfigArgs(text string) []string {
	role := "observer"
	if r.leads.Load() {
		role = "leader"
	}
	name, addrs, _ := strings.Cut(text, " ")
	return append([]string{name, role, "start"}, strings.Fields(addrs)...)
}

// CheckAll returns an error for each script that the file names and this sentinel cannot call.
func CheckAll(file string, monitors []conf.Monitor) error {
	var wrong []error
	for _, m := range monitors {
		for _, o := range scriptsIn(m) {
			if err := Check(o); err != nil {
				wrong = append(wrong, fmt.Errorf("%s: %s of %s: %w", file, o.Name, m.Name, err))
			}
		}
	}
	return errors.Join(wrong...)
}

// Check returns an error if the option names a file that this process cannot execute.
func Check(o group.Option) error {
	if o.Value == "" {
		return nil
	}
	err := unix.Access(o.Value, unix.X_OK)
	if info, _ := os.Stat(o.Value); err == nil && info != nil && info.IsDir() {
		err = unix.EISDIR
	}
	if err == nil {
		return nil
	}
	what := "Notification script"
	if o.Name == ClientReconfig {
		what = "Client reconfiguration script"
	}
	return fmt.Errorf("%s seems non existing or non executable: %s: %w. The user of this sentinel must be able to execute it (chmod +x); to call none, remove the option",
		what, o.Value, err)
}

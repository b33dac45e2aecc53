// Package functions gives a master that joins a cluster the functions of the others. Redis replicates functions
// only within a shard.
//
//  1. The masters that own slots are the only source. The proxy keeps no copy, which could be out of date.
//  2. A new master is made to match them when it appears, and again when it gets its first slot. It loses a
//     library only if the proxy has seen them with it before. Any other may be a user's only copy.
//  3. A master may have joined while no proxy ran. So at the start, one without any library counts as new.
//  4. The copy is repeated until it changes nothing, because a client may have changed a library meanwhile.
//  5. The event loops learn of the master after the first copy, or after copyPatience. Until then they retry
//     the requests that are redirected to it. A layout that also brings a failover does not wait.
package functions

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/scripts"
	"holdfast/proxy/internal/tasks"
)

// Copier follows the layouts of a cluster. It is not safe for concurrent use.
type Copier struct {
	Nodes *nodeconn.Dialer
	Tasks *tasks.Group
	Log   *slog.Logger

	last *cluster.Layout
	seen sync.Map // the names of the libraries that masters with slots have had; shared by the copies
}

const (
	copyPatience = 500 * time.Millisecond
	copyPause    = 250 * time.Millisecond
	copyTimeout  = 3 * time.Second
	maxCopies    = 120
)

// Prepare must be called with each layout before the event loops get it.
func (f *Copier) Prepare(ctx context.Context, layout *cluster.Layout) {
	job := functionCopy{Copier: f, links: map[string]*nodeconn.Conn{}, atStart: f.last == nil}
	urgent := job.atStart
	for _, i := range layout.Masters() {
		active := slices.Contains(layout.Active(), i)
		wasKnown := !job.atStart && slices.Contains(f.last.Masters(), i)
		wasActive := !job.atStart && slices.Contains(f.last.Active(), i)
		switch {
		case active && (wasActive || job.atStart):
			job.models = append(job.models, i)
			urgent = urgent || layout.Shards[i].Master != f.last.Shards[i].Master
		case active || !wasKnown:
			job.targets = append(job.targets, i)
		}
	}
	f.last = layout
	if len(job.models) == 0 || len(job.targets) == 0 && !job.atStart {
		return
	}
	copied, done := context.WithTimeout(ctx, copyPatience)
	f.Tasks.Go(func(context.Context) { job.run(ctx, done) })
	if !urgent {
		<-copied.Done()
	}
}

// functionCopy is the work that one layout causes.
type functionCopy struct {
	*Copier
	links   map[string]*nodeconn.Conn // by address
	models  []int                     // shard indexes
	targets []int                     // shard indexes
	atStart bool                      // rule 3 has yet to be applied
}

// run copies until rule 4 is met. It calls copied after each attempt.
func (j *functionCopy) run(ctx context.Context, copied func()) {
	defer func() {
		for _, link := range j.links {
			link.Close()
		}
	}()
	var err error
	for range maxCopies {
		var changed bool
		changed, err = j.attempt(ctx)
		copied()
		if err == nil && !changed || nodeconn.HasCode(err, "NOPERM", "ERR unknown command") {
			break
		}
		select {
		case <-time.After(copyPause):
		case <-ctx.Done():
			return
		}
	}
	if err != nil && len(j.targets) > 0 && !nodeconn.HasCode(err, "ERR unknown command") {
		j.Log.Warn("a new master may lack functions: load them again, and check that auth-user has +function|list +function|load +function|delete", "err", err)
	}
}

// attempt reads the libraries of all masters, and corrects those of the targets.
func (j *functionCopy) attempt(ctx context.Context) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	layout := j.Nodes.Source.Layout()
	linkTo := func(shard int) *nodeconn.Conn {
		addr := layout.Shards[shard].Master.Addr
		if j.links[addr] == nil {
			j.links[addr] = j.Nodes.To(addr, j.Nodes.Own)
		}
		return j.links[addr]
	}
	libraries, errs := make([]scripts.Libraries, len(layout.Shards)), make([]error, len(layout.Shards))
	var listing sync.WaitGroup
	for _, i := range layout.Masters() {
		if link := linkTo(i); layout.Shards[i].Serves() && layout.ShardAt(link.Addr) == i {
			listing.Go(func() { libraries[i], errs[i] = listLibraries(ctx, link, layout.Shards[i].Master.RunID) })
		}
	}
	listing.Wait()

	var models []scripts.Libraries
	for _, i := range j.models {
		if libraries[i] != nil {
			models = append(models, libraries[i])
		}
		for name := range libraries[i] {
			j.seen.Store(name, nil)
		}
	}
	if models == nil {
		return false, errors.Join(append(errs, errors.New("no master with slots has listed its functions"))...)
	}
	hasAny := slices.ContainsFunc(models, func(m scripts.Libraries) bool { return len(m) > 0 })
	if j.atStart && hasAny {
		j.models = slices.DeleteFunc(j.models, func(i int) bool {
			isNew := libraries[i] != nil && len(libraries[i]) == 0
			if isNew {
				j.targets = append(j.targets, i)
			}
			return isNew
		})
	}
	j.atStart = false
	for _, t := range j.targets {
		if err = errors.Join(err, errs[t]); libraries[t] == nil {
			continue
		}
		link, commands := linkTo(t), libraries[t].CommandsToMatch(models, j.hasSeen)
		for _, args := range commands {
			_, failure := link.Do(ctx, args...)
			err = errors.Join(err, failure)
		}
		if len(commands) > 0 && err == nil {
			changed = true
			j.Log.Info("a new master has been given the cluster's functions", "node", link.Addr, "changes", len(commands))
		}
	}
	return changed, err
}

func (f *Copier) hasSeen(library string) bool {
	_, seen := f.seen.Load(library)
	return seen
}

// listLibraries returns the libraries of the node with the given ID. Another server may have taken its address.
func listLibraries(ctx context.Context, link *nodeconn.Conn, id string) (scripts.Libraries, error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout/3) // a silent master must leave time for the copy
	defer cancel()
	if v, err := link.Do(ctx, "CLUSTER", "MYID"); err != nil || v.Text != id {
		return nil, errors.Join(err, errors.New(link.Addr+" has not confirmed that it is node "+id))
	}
	v, err := link.Do(ctx, "FUNCTION", "LIST", "WITHCODE")
	if err != nil {
		return nil, err
	}
	return scripts.ParseLibraries(v), nil
}

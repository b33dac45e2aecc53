package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"holdfast/backend/resp"
)

// File restores a snapshot from a file or a pipe, or from standard input if name is "-". The snapshot may be
// compressed with gzip, zstd or bzip2. If a restore from a pipe fails halfway, its copy of the snapshot may be
// the only one. It then stays on disk, and the command that finishes the restore names it.
func File(ctx context.Context, name string, o Options) error {
	j := begin(o)
	defer j.end()
	create := TempFile
	if j.keepsCopy = o.ResumeFrom != nil && !canReadAgain(name); j.keepsCopy {
		create = NamedTempFile
	}
	file, err := create()
	if err != nil {
		return unchanged(fmt.Errorf("%w: %w", errCopy, err))
	}
	defer file.Close()
	if j.keepsCopy {
		j.Resume = o.ResumeFrom(file.Name())
	}
	if name, err = copyInput(ctx, file, name, j.progress); err != nil {
		err = unchanged(err)
	} else {
		err = j.run(ctx, file, name)
	}
	if j.keepsCopy && (err == nil || !j.changed) {
		os.Remove(file.Name())
	}
	return err
}

// Snapshot restores an uncompressed snapshot from a file that nobody else can change. It reads the file from
// its start and leaves it open. Messages call the snapshot by name.
func Snapshot(ctx context.Context, file *os.File, name string, o Options) error {
	j := begin(o)
	defer j.end()
	return j.run(ctx, file, name)
}

// Reach returns the server's INFO, or an error unless it accepts the login and is a master. A caller can use it
// before it spends time on obtaining the snapshot.
func Reach(ctx context.Context, o Options) (resp.Info, error) {
	l := newLink(o)
	defer l.close()
	s, err := inspect(ctx, l)
	if err != nil {
		return nil, unchanged(err)
	}
	return s.info, nil
}

// job is one restore.
type job struct {
	Options
	link       *link
	progress   *Progress
	brokenPipe chan os.Signal
	changed    bool // the server may have been changed
	keepsCopy  bool // Resume names a copy of the input

	// The first half of the restore fills these in.
	source   source
	server   server
	contents contents // what the snapshot has in the scope
	access   access
	existing keyCounts // what the server has in the scope
	wanted   amount    // the keys to load
	setup    setup
}

func begin(o Options) *job {
	j := &job{Options: o, link: newLink(o), progress: NewProgress(o.Progress, "Asking the server", 0), brokenPipe: make(chan os.Signal, 1)}
	signal.Notify(j.brokenPipe, syscall.SIGPIPE) // "| head" must not end the process between deleting and loading
	return j
}

func (j *job) end() {
	j.link.close()
	j.progress.End()
	signal.Stop(j.brokenPipe)
}

func (j *job) run(ctx context.Context, file *os.File, name string) error {
	if err := j.Validate(); err != nil {
		return err
	}
	if err := j.prepare(ctx, file, name); err != nil {
		return j.explain(ctx, err)
	}
	j.printPlan()
	if j.DryRun {
		j.say("This was a dry run. Nothing was changed")
		return nil
	}
	j.say("If the restore is interrupted, %s", j.howToFinish())
	return j.explain(ctx, j.change(ctx))
}

// prepare finds out what the restore must do, and whether it can. It changes nothing.
func (j *job) prepare(ctx context.Context, file *os.File, name string) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	j.source = source{file: io.NewSectionReader(file, 0, info.Size()), name: name, scope: j.Scope, progress: j.progress}
	if j.server, err = inspect(ctx, j.link); err != nil {
		return err
	}
	return inOrder(ctx, j.verify, j.checkWritable, j.checkAccess, j.countExisting, j.checkDatabases, j.checkChoice,
		j.checkKeyAccess, j.checkValues, j.findWanted, j.planSetup, j.checkMemory)
}

// change carries out the plan.
func (j *job) change(ctx context.Context) error {
	j.link.retryFor = retryAfterChange
	err := inOrder(ctx, j.restoreFunctionsEarly, j.applyEarlySettings, j.deleteScope, j.awaitFreeing)
	if err != nil {
		return err
	}
	loaded, err := j.load(ctx)
	if err != nil {
		return err
	}
	setupErr := errors.Join(j.restoreFunctions(ctx), j.restoreScripts(ctx), j.restoreUsers(ctx))
	if loaded.failed.count == 0 { // otherwise a lower limit might keep the next attempt from loading the rest
		setupErr = errors.Join(setupErr, j.applyLateSettings(ctx))
	}
	return errors.Join(j.report(ctx, loaded), setupErr)
}

func inOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// explain adds to an error what state the server is in, and what to do.
func (j *job) explain(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = errors.New("interrupted")
	}
	if !j.changed {
		return unchanged(err)
	}
	return fmt.Errorf("%s was only partially restored: %w. To finish the restore, %s", j.Server.Addr, err, j.howToFinish())
}

func (j *job) howToFinish() string {
	text := "run this"
	if j.Server.Password != "" {
		text += " with the same password (for example in REDISCLI_AUTH)"
	}
	if j.keepsCopy {
		text += ", and then delete the copy of the input that it names"
	}
	return text + ":\n  " + j.Resume
}

// say prints a line. A reader that has gone away is no reason to stop a restore.
func (j *job) say(format string, args ...any) { fmt.Fprintf(j.Out, format+"\n", args...) }

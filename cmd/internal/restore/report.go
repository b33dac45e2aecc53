package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// checkChoice returns an error unless the options say what happens to the server's keys, and the scope makes sense.
func (j *job) checkChoice(context.Context) error {
	there, c := j.existing.total(), &j.contents
	switch {
	case !j.Whole() && c.live.keys == 0 && j.deletes():
		return fmt.Errorf("%s has no keys%s%s, so --replace would only delete the %d such keys of %s. Check the pattern, the database and the snapshot's time",
			j.source.name, j.phrase(), j.expiredNote(), there, j.Server.Addr)
	case !j.Whole() && c.live.keys+c.expired == 0 && !j.Users && !j.Functions && !j.Settings:
		return fmt.Errorf("%s has no keys%s. Check the pattern, the database and the snapshot's time", j.source.name, j.phrase())
	case there > 0 && !j.Replace && !j.KeepExisting && (j.Whole() || c.live.keys > 0):
		return fmt.Errorf("%s has %d keys%s, and %s has %d. --replace deletes the server's %[2]d keys and restores the snapshot's; "+
			"--keep-existing keeps them and restores only the missing keys", j.Server.Addr, there, j.phrase(), j.source.name, c.live.keys)
	}
	return nil
}

func (j *job) expiredNote() string {
	if j.contents.expired == 0 {
		return ""
	}
	return fmt.Sprintf(" (besides %d that have expired)", j.contents.expired)
}

// printPlan says what the restore will do, and what it leaves out.
func (j *job) printPlan() {
	for _, warning := range j.contents.Warnings {
		j.say("Warning: %s.", warning)
	}
	there := j.existing.total()
	j.say("%s has %d keys%s%s; %s has %d.", j.source.name, j.contents.live.keys, j.phrase(), j.expiredNote(), j.Server.Addr, there)
	switch {
	case j.access.mustFlush:
		j.say("Will delete %d keys with FLUSHALL, because the user may not run SCAN and UNLINK.", there)
	case j.deletes():
		j.say("Will delete %d keys%s.", there, j.phrase())
	case there > 0:
		j.say("Will keep the %d existing keys.", there)
	}
	j.say("Will restore %d keys, which need about %s.", j.wanted.keys, Bytes(j.wanted.memory))
	for _, line := range j.setup.plan {
		j.say("%s.", line)
	}
}

// report counts at the server and prints the result. It returns an error if keys are missing.
func (j *job) report(ctx context.Context, l *loader) error {
	c, err := j.takeCensus(ctx, l)
	if err != nil {
		return fmt.Errorf("cannot count the restored keys: %w", err)
	}
	var faults []string
	if c.missing > 0 {
		faults = append(faults, fmt.Sprintf("%d keys are missing%s", c.missing, c.example))
	}
	if l.failed.count > 0 {
		faults = append(faults, l.failed.String())
	}
	if err := l.checkEvictions(ctx); err != nil {
		faults = append(faults, err.Error())
	}
	j.say("%s now has %d keys%s.", j.Server.Addr, c.there, j.phrase())
	if len(faults) > 0 {
		return errors.New(strings.Join(faults, "; "))
	}
	result := fmt.Sprintf("Restored %d keys", l.restored-c.expired)
	if l.kept > 0 {
		result += fmt.Sprintf("; %d existed and were kept", l.kept)
	}
	if expired := j.contents.expired + l.expired + c.expired; expired > 0 {
		result += fmt.Sprintf("; %d have expired, because their time to live has passed", expired)
	}
	j.say("%s", result)
	return nil
}

// list names up to ten things.
func list(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

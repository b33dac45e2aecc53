package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/cmd/internal/poll"
)

// checkChoice returns an error unless the options say what happens to the server's keys, and the scope makes sense.
func (j *job) checkChoice(context.Context) error {
	there, c := j.existing.total(), &j.contents
	switch {
	case j.Whole() && c.live.keys == 0 && j.deletes() && j.RefuseEmpty:
		return fmt.Errorf("%s has 0 keys%s, so --replace would only delete the %d at %s. Check --to and --group; "+
			"if you do want that state, give its position as --to", j.source.name, j.expiredNote(), there, j.Server.Addr)
	case !j.Whole() && c.live.keys == 0 && j.deletes():
		return fmt.Errorf("%s has 0 keys%s%s, so --replace would only delete the %d at %s. Check the pattern, the database and the snapshot's time",
			j.source.name, j.phrase(), j.expiredNote(), there, j.Server.Addr)
	case !j.Whole() && c.live.keys+c.expired == 0 && !j.Users && !j.Functions && !j.Settings:
		return fmt.Errorf("%s has no keys%s. Check the pattern, the database and the snapshot's time", j.source.name, j.phrase())
	case there > 0 && !j.Replace && !j.KeepExisting && (j.Whole() || c.live.keys > 0):
		return fmt.Errorf("%s has %s%s, and %s has %d. --replace deletes the server's %[2]s and restores the snapshot's; "+
			"--keep-existing keeps them and restores only the missing keys", j.Server.Addr, inKeys(there), j.phrase(), j.source.name, c.live.keys)
	}
	return nil
}

func (j *job) expiredNote() string {
	if j.contents.expired == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d more expired)", j.contents.expired)
}

// printPlan says what the restore will do, and what it leaves out.
func (j *job) printPlan() {
	for _, warning := range j.contents.Warnings {
		j.say("Warning: %s.", warning)
	}
	there := j.existing.total()
	j.say("Found %s%s in %s%s, and %d at %s.", inKeys(j.contents.live.keys), j.phrase(), j.source.name, j.expiredNote(), there, j.Server.Addr)
	switch {
	case j.access.mustFlush:
		j.say("Will delete %s with FLUSHALL, because the user may not run SCAN and UNLINK.", inKeys(there))
	case j.deletes():
		j.say("Will delete %s%s.", inKeys(there), j.phrase())
	case there > 0:
		j.say("Will keep the server's %s.", inKeys(there))
	}
	j.say("Will restore %s, about %s in memory.", inKeys(j.wanted.keys), Bytes(j.wanted.memory))
	for _, line := range j.setup.plan {
		j.say("%s.", line)
	}
}

// report counts at the server and prints the result. It returns an error if keys are missing.
func (j *job) report(ctx context.Context, l *loader) error {
	c, err := j.countRestored(ctx, l)
	short := c.missing > l.failed.count || c.there < l.restored-c.expired
	if err == nil && short && j.server.backEnd != "" && poll.Sleep(ctx, time.Second) {
		c, err = j.countRestored(ctx, l) // a proxy may have asked a replica that was behind
	}
	if err != nil {
		return fmt.Errorf("cannot count the restored keys: %w", err)
	}
	var faults []string
	if c.missing > 0 {
		faults = append(faults, fmt.Sprintf("the server is missing %s%s", inKeys(c.missing), c.example))
	}
	if l.failed.count > 0 {
		faults = append(faults, l.failed.String())
	}
	if err := l.checkEvictions(ctx); err != nil {
		faults = append(faults, err.Error())
	} else if c.missing > 0 && l.failed.count == 0 {
		faults = append(faults, "it refused none, so a client has deleted them since, or a failover has lost them")
	}
	j.progress.End() // the result must be the last line
	j.say("%s now has %s%s.", j.Server.Addr, inKeys(c.there), j.phrase())
	if len(faults) > 0 {
		return errors.New(strings.Join(faults, "; "))
	}
	result := fmt.Sprintf("Restored %d keys", min(l.restored-c.expired, c.there)) // a faulty snapshot may repeat a key
	if l.kept > 0 {
		result += fmt.Sprintf("; kept %d that existed", l.kept)
	}
	if expired := j.contents.expired + l.expired + c.expired; expired > 0 {
		result += fmt.Sprintf("; %d expired: the time to live has passed", expired)
	}
	j.say("%s", result)
	return nil
}

// Count returns a number with a noun, to which it adds an s unless the number is 1.
func Count[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// list names up to ten things.
func list(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

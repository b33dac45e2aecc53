package restore

import (
	"context"
	"fmt"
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

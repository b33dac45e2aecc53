package journal

import (
	"crypto/md5"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/internal/engine"
	"holdfast/backend/protocol"
)

func ofMaster() *Journal {
	j := &Journal{State: &engine.State{}, Users: acl.NewUsers()}
	j.Role.Managed, j.Unit.Leads, j.Users.OnChange = true, true, j.UserChanged
	return j
}

func TestUsersOfTasksDisplaceNoOthers(t *testing.T) {
	j := ofMaster()
	j.UserChanged("leaver", "on", "")
	for i := range 500 {
		j.UserChanged(fmt.Sprint("task-", i), "", "on")
		j.UserChanged(fmt.Sprintf("%x", md5.Sum(fmt.Append(nil, i))), "", "on")
	}
	if got := protocol.ParseJournal(j.Text()).Events; len(got) != 2+2*keptOfSeries || got[0].Subject != "leaver" {
		t.Errorf("got %v", got)
	}
}

func TestNothingDependsOnAPassword(t *testing.T) {
	j := ofMaster()
	j.Users.SetPassword("one")
	before := protocol.ParseJournal(j.Text()).Users
	j.Users.SetPassword("two")
	if after := protocol.ParseJournal(j.Text()).Users; len(before) != 1 || !maps.Equal(before, after) {
		t.Errorf("the checksums were %v, and are %v", before, after)
	}
	for _, name := range []string{">secret", "app>secret", "#secret", "a=b\x1b"} {
		if got := shown(name); strings.Contains(got, "secret") || strings.ContainsAny(got, "=\x1b") {
			t.Errorf("%q is shown as %q", name, got)
		}
	}
}

func TestFlappingDisplacesNoOtherCause(t *testing.T) {
	for gap, want := range map[int64]int{3: 2, 60: 1 + keptOfSeries} {
		j := ofMaster()
		j.Refused("disk", time.Unix(0, 0), time.Unix(1, 0))
		for i := range int64(500) {
			j.Refused("memory", time.Unix(i*gap, 0), time.Unix(i*gap+1, 0))
		}
		if got := protocol.ParseJournal(j.Text()).Events; len(got) != want || got[0].Series != "disk" {
			t.Errorf("every %d seconds: got %v", gap, got)
		}
	}
}

func TestOmittedUsersAreCounted(t *testing.T) {
	for format, listed := range map[string]int{"task-%s": keptOfSeries, "%s": keptOfKind} {
		for _, between := range []time.Duration{0, 1} { // one batch, or many
			j := ofMaster()
			for i := range 60 {
				j.Began = j.Began.Add(between)
				j.UserChanged(fmt.Sprintf(format, strings.Repeat("x", i+1)), "on", "")
			}
			if got := protocol.ParseJournal(j.Text()).Events; len(got) != listed+1 || got[listed].Text != fmt.Sprint(60-listed, " more users changed") {
				t.Errorf("%s: got %v", format, got)
			}
		}
	}
}

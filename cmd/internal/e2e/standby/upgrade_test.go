package standby

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// The sites upgrade one after the other, and can switch at every stage.
func TestPairOfTheLastReleaseKeepsRunning(t *testing.T) {
	betweenSites(t, func(t *testing.T, primary, standby *site, line *wan) {
		released := harness.PreviousRelease(t)
		primary.program, standby.program = released, released
		startStandby(t, primary, standby, line, sized(1, 3))
		l := startLedger(t, primary, standby)
		switchSites := func() {
			standby.awaitStream(primary)
			standby.run("promote")
			primary, standby = standby, primary
			l.awaitWrites(primary)
		}
		for _, s := range []*site{standby, primary} {
			s.upgrade()
			switchSites()
			s.awaitUpgraded()
			switchSites()
		}
		l.audit(primary)
		standby.awaitData(primary.digest())

		line.cut()
		for s, state := range map[*site]string{primary: "primary", standby: "copying"} {
			s.each((*machine).kill)
			for _, file := range slices.Concat(s.files("dump.rdb"), s.files("appendonlydir")) {
				s.must(os.RemoveAll(file))
			}
			s.each((*machine).start)
			s.await("the emptied site keeps its role and its pair", func() error {
				if info := s.master().info(); info["holdfast_site_state"] != state || info["holdfast_site_turn"] != "4" {
					return fmt.Errorf("it reports %v", info)
				}
				return nil
			})
		}
	})
}

// upgrade restarts one machine after the other with the program under test.
func (s *site) upgrade() {
	s.program = harness.Program()
	s.each(func(m *machine) {
		m.process.Stop(context.Background(), time.Minute)
		m.words[0] = s.program
		m.start()
		s.awaitWhole()
	})
}

// awaitUpgraded waits until status reports a complete upgrade, and a role that survives the loss of the data.
func (s *site) awaitUpgraded() {
	s.t.Helper()
	s.await("the upgrade is complete, and the site is protected", func() error {
		out, err := s.try("status")
		if err == nil && (strings.Contains(out, "site-unprotected") || !strings.Contains(out, "upgrade: complete")) {
			err = fmt.Errorf("it says:\n%s", out)
		}
		return err
	})
}

package settings

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/protocol"
)

func TestCheckPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Site
		silent := errors.New("the master does not answer")
		wait := func() { time.Sleep(siteValidFor + time.Second) }
		for _, step := range []struct {
			name    string
			do      func()
			trouble error
			passes  bool
		}{
			{"no report yet", func() {}, nil, false},
			{"a standby", func() { s.report(protocol.SiteFollowing) }, nil, false},
			{"promoted", func() { s.report(protocol.SitePrimary) }, nil, true},
			{"idle", wait, nil, true},
			{"a failover", func() {}, silent, true},
			{"an outage", wait, silent, false},
			{"the master answers again", func() {}, nil, true},
			{"the subscription ends", s.loseReports, nil, true},
			{"it is not renewed", wait, nil, false},
			{"fenced, and then a failover", func() { s.report(protocol.SiteFenced); s.loseReports() }, silent, false},
		} {
			step.do()
			if err := s.CheckPrimary(step.trouble); (err == nil) != step.passes {
				t.Errorf("%s: got %v", step.name, err)
			}
		}
	})
}

package discovery

import (
	"log/slog"
	"testing"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/conf"
	"holdfast/election/topology"
)

// A check that cannot connect fails every write, so the replicas' setting must not decide for a master that is full.
func TestFullMasterIsAskedForItsSettingAgain(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	only, err := dial.Dial(t.Context(), master.Addr, dial.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer only.Close()
	s := New(&conf.ProxyConfig{Master: master.Addr}, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
	s.roles.writableReplica.Store(true)
	c := &RoleCheck{source: s, addr: master.Addr}
	defer c.disconnect()
	for _, step := range []struct {
		maxClients, readOnly string
		needed               bool
	}{{"1", "yes", false}, {"10", "no", true}, {"10", "yes", false}} {
		if _, err := only.Do(t.Context(), "CONFIG", "SET", "maxclients", step.maxClients, "replica-read-only", step.readOnly); err != nil {
			t.Fatal(err)
		}
		if c.readSetting(t.Context()); c.Needed() != step.needed {
			t.Errorf("%+v: Needed is %v", step, c.Needed())
		}
	}
}

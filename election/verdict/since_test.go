package verdict

import (
	"slices"
	"testing"

	"holdfast/backend/resp"
)

func TestInferredConditionsHaveATime(t *testing.T) {
	const now = "1000000000" // in microseconds
	backup := func(state string) func(*world) {
		return func(w *world) {
			w.nodeInfo[0] = resp.Info{"server_time_usec": now, "holdfast_backup_url": "/b", "holdfast_backup_state": state, "holdfast_backup_age_seconds": "100"}
		}
	}
	for kind, cause := range map[string]func(*world){
		"backup-behind":  backup("ok"),
		"backup-failing": backup("failing"),
		"link-down": func(w *world) {
			w.nodeInfo[1] = resp.Info{"server_time_usec": now, "master_link_down_since_seconds": "100"}
		},
		"copies-missing": func(w *world) {
			w.loseNode(1)
			w.loseNode(2)
			w.edit = everySentinel(func(s *Sentinel) { s.Info["holdfast_group0"] += ",write_acks_time=900" })
		},
	} {
		w := machines(3)
		cause(w)
		if all := Judge(w.facts()).Findings; !slices.ContainsFunc(all, func(f Finding) bool { return f.Kind == kind && f.Since.Unix() == 900 }) {
			t.Errorf("%s: got %v", kind, all)
		}
	}
}

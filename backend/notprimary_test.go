package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// masterInState returns a master that has inherited the state from its predecessor, with the keys k and due. The
// latter has expired.
func masterInState(t *testing.T, state string, flags ...string) *process {
	all := found(t, 2, 1, append(flags, "--enable-debug-command", "yes")...)
	record := resp.AppendCommand([]byte("hf:setup:g:"), "setting", "group.site", fmt.Sprintf(`{"state":%q}`, state))
	doAll(t, all[0].data, []string{"DEBUG", "REPLICATE", "SET", "due", "v", "PXAT", "1"},
		[]string{"MULTI"}, []string{"SET", "k", "v"}, []string{"DEBUG", "REPLICATE", "PING", string(record)}, []string{"EXEC"})
	takesOver(t, all[1], 2, all[0])
	return all[1]
}

func wantNotPrimary(t *testing.T, p *process, words ...string) {
	t.Helper()
	if _, err := ask(t, p.data, words...); err == nil || !strings.HasPrefix(err.Error(), "READONLY ") || !strings.Contains(err.Error(), "standby") {
		t.Errorf("%q: got %v, want a standby's READONLY", words, err)
	}
}

func TestOnlyAPrimaryChangesItsData(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"copying", "following", "stuck", "fenced"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			p := masterInState(t, state)
			p.must("CONFIG SET maxmemory 1 maxmemory-policy allkeys-random")
			command.Each(func(c *command.Command) {
				if !c.Has(command.Write) && !strings.HasSuffix(c.Name, "publish") {
					return
				}
				words := strings.Split(c.Full, "|")
				for !c.ArityOK(len(words)) {
					words = append(words, "k")
				}
				wantNotPrimary(t, p, words...)
			})
			for _, script := range []string{"redis.call('del', 'k')", "redis.call('publish', 'c', 'm')", "#!lua\nreturn 1"} {
				wantNotPrimary(t, p, "EVAL", script, "0")
			}
			if visible, stored := p.must("EXISTS k due").Int, p.must("DBSIZE").Int; visible != 1 || stored != 2 {
				t.Errorf("%d keys are visible and %d stored, want 1 and 2", visible, stored)
			}
		})
	}
}

func TestAFenceSurvivesARestart(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"snapshot":         {"--save", "3600 1"},
		"append-only file": {"--appendonly", "yes"},
		"rewritten":        {"--appendonly", "yes", "--aof-use-rdb-preamble", "no"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := masterInState(t, "fenced", flags...)
			if name == "rewritten" {
				p.rewritten()
				p.must("BGREWRITEAOF")
				p.rewritten()
			}
			p.stop()
			p = begin(t, p.dir, append(flags, "--managed", "yes")...).loadedAsMember()
			takesOver(t, p, 3, begin(t, t.TempDir(), "--managed", "yes").loadedAsMember())
			wantNotPrimary(t, p, "DEL", "k")
			if stored := p.must("DBSIZE").Int; stored != 2 {
				t.Errorf("%d keys are stored, want 2", stored)
			}
		})
	}
}

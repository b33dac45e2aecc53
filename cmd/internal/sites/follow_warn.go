package sites

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/restore"
	"holdfast/cmd/internal/servercheck"
)

// A server should have room for half a minute of its input, and for a burst even if it is idle now.
const leastSeconds, leastMB = 30, 32

// warnOfServer says what may go wrong during a move from a server, or after it.
func warnOfServer(ctx context.Context, p *Pair, s *source) {
	warnOfBacklog(p, s.info)
	const limit = "client-output-buffer-limit"
	setting, _ := s.conn.Do(ctx, "CONFIG", "GET", limit) // checkData reports a refusal
	if mb := neededBufferMB(s.info, setting.Pairs()[limit].Text); mb > 0 {
		p.say("Warning: the writes during a copy may exceed the source's %s, which ends the copy. If the source has that much memory free, run there: CONFIG SET %[1]s \"replica %dmb 0 0\"", limit, mb)
	}
	if n := s.info.Int("number_of_cached_scripts"); n > 0 {
		p.say("Warning: the source's cached scripts (%d) are not copied, so EVALSHA will get NOSCRIPT here, even inside a transaction. Load them here with SCRIPT LOAD, unless the clients do that after NOSCRIPT.", n)
	}
	// FAILOVER takes any replica that has acknowledged everything. The link must do that, or SHUTDOWN would wait for it.
	if hidden := warnOfCommands(ctx, p, s); !slices.Contains(hidden, "FAILOVER") && !command.Named("failover").NewerThan(s.info["redis_version"]) {
		p.say("Warning: at the source, use FAILOVER only with TO. Otherwise it may choose this group, and no server takes writes until FAILOVER ABORT.")
	}
}

// warnOfCommands returns the commands that the source hides, and names those that the group has not disabled.
func warnOfCommands(ctx context.Context, p *Pair, s *source) []string {
	hidden, err := servercheck.HiddenCommands(ctx, s.conn, s.info)
	if err != nil {
		p.say("Warning: commands that the source has renamed or disabled will work here. Look for rename-command in its configuration, because COMMAND INFO failed: %.80v", err)
		return nil
	}
	here, _ := servercheck.HiddenCommands(ctx, p.Own.conn, s.info) // without an answer, all are named
	if open := slices.DeleteFunc(slices.Clone(hidden), func(name string) bool { return slices.Contains(here, name) }); len(open) > 0 {
		p.say("Warning: the source has renamed or disabled %s. That is not copied: deny them to the clients' users with ACL SETUSER, or set rename-command on every machine.", strings.Join(open, ", "))
	}
	return hidden
}

func warnOfBacklog(p *Pair, server resp.Info) {
	if size, neededMB := server.Int("repl_backlog_size"), inputMB(server, leastSeconds); size < neededMB<<20 {
		p.say("Warning: the source's backlog of %s may not outlast a failover, after which this group would need a new copy. At the source and its replicas, run: CONFIG SET repl-backlog-size %dmb",
			restore.Bytes(size), 2*neededMB)
	}
}

// neededBufferMB returns an output limit for replicas that outlasts a snapshot, or 0 if the server's setting does.
func neededBufferMB(server resp.Info, setting string) int64 {
	const snapshotRate = 20 << 20 // bytes per second; a cautious guess
	var hard, soft, softSeconds int64 = 256 << 20, 64 << 20, 60
	_, limits, _ := strings.Cut(strings.Replace(setting, "slave", "replica", 1), "replica")
	_, _ = fmt.Sscan(limits, &hard, &soft, &softSeconds) // if the setting is unknown, Redis's defaults remain
	seconds := max(leastSeconds, server.Int("used_memory_dataset")/snapshotRate+server.Int("rdb_last_bgsave_time_sec"))
	exceeds := func(limit, within int64) bool { return limit > 0 && within > 0 && inputMB(server, within)<<20 > limit }
	if exceeds(hard, seconds) || exceeds(soft, seconds-softSeconds) {
		return max(2*inputMB(server, seconds), hard>>20, 256)
	}
	return 0
}

// inputMB estimates how much a server's clients write in the given time.
func inputMB(server resp.Info, seconds int64) int64 {
	kbps, _ := strconv.ParseFloat(server["instantaneous_input_kbps"], 64)
	return max(int64(kbps)*seconds>>10, leastMB)
}

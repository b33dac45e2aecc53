package repl

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"holdfast/backend/internal/repl/dataclock"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// valkeyVersion is the version that a replica reports to a master other than Holdfast. Valkey chooses the
// format of the snapshot by it, and cannot send expiring hash fields to a replica that reports less.
const valkeyVersion = "9.0.0"

// handshake sends the requests that precede PSYNC (PING, AUTH and REPLCONF) together, and checks
// the replies. Errors in reply to REPLCONF are ignored, since the master may not know an option, but a
// failed AUTH ends the handshake.
func (u *upstream) handshake() error {
	c := &u.l.cfg
	u.from = c.Follower.ResumePoint()
	steps := []step{{"PING", pingReply, []string{"PING"}}}
	switch user, password := c.login(); {
	case user == protocol.GroupUser && u.expectsLogin():
		steps = append(steps, step{"Unable to AUTH to MASTER", u.acceptExpected, []string{"AUTH", user, password}})
	case user == protocol.GroupUser: // sent alone: the reply decides on another AUTH, and a full master refuses PING without REPLCONF
		err := u.exchange([]step{{"Unable to AUTH to MASTER", mustAccept, []string{"AUTH", user, password}}})
		if err == nil {
			break
		} else if !protocol.TriesDefault(user, err.Error()) {
			return err
		}
		user = "default"
		fallthrough
	case password != "" && user != "":
		steps = append(steps, step{"Unable to AUTH to MASTER", mustAccept, []string{"AUTH", user, password}})
	case password != "":
		steps = append(steps, step{"Unable to AUTH to MASTER", acceptOrOpen, []string{"AUTH", password}})
	}
	ip, port := c.Announce()
	steps = append(steps, step{"REPLCONF listening-port", ignore, []string{"REPLCONF", "listening-port", strconv.Itoa(port)}})
	if ip != "" {
		steps = append(steps, step{"REPLCONF ip-address", ignore, []string{"REPLCONF", "ip-address", ip}})
	}
	steps = append(steps, step{"REPLCONF capa", ignore, []string{"REPLCONF", "capa", "eof", "capa", "psync2"}})
	if c.Standby == nil || c.Group != "" { // to a single server, a standby is a plain replica
		steps = append(steps, u.introduction())
	}
	asked := time.Now()
	if err := u.exchange(steps); err != nil {
		return err
	}
	if c.Standby != nil && c.Group != "" && !u.master.Native {
		return errors.New("the source does not accept REPLCONF holdfast: check its address, and the permissions of source-user")
	}
	if u.master.Native {
		if err := u.checkGroup(); err != nil {
			return err
		}
		if err := u.checkEpoch(); err != nil {
			return err
		}
	}
	if err := u.adoptClock(asked); err != nil {
		return err
	}
	if c.Files != nil {
		c.Files.Connected(u.master)
	}
	if !u.master.Native {
		return u.exchange([]step{{"REPLCONF version", ignore, []string{"REPLCONF", "version", valkeyVersion}}})
	}
	return u.rewind()
}

// expectsLogin reports whether the handshake can save a round trip by not waiting for the reply to AUTH. A master that
// the sentinels have named nearly always knows protocol.GroupUser, and a failover is waiting.
func (u *upstream) expectsLogin() bool { return u.l.cfg.Epoch > 0 && !u.l.retries.loginRefused }

func (u *upstream) acceptExpected(reply string) error {
	err := mustAccept(reply)
	u.l.retries.loginRefused = err != nil
	return err
}

func (u *upstream) introduction() step {
	c := &u.l.cfg
	names := c.Names()
	args := []string{"REPLCONF", "holdfast", "1", "run-id", c.RunID, "incarnation", names.Incarnation,
		"data-epoch", strconv.FormatUint(u.from.Epoch, 10), "node-id", names.NodeID, "capa", protocol.CapProgress, "capa", protocol.CapAcked,
		"capa", protocol.CapFieldExpiry, "capa", capClock, "capa", protocol.CapMachines, "capa", capFiller, "capa", protocol.CapPipelines,
		"capa", protocol.CapRelease030, "capa", protocol.CapRelease040}
	if c.Group != "" {
		args = append(args, "capa", capDirect)
	}
	if c.Standby != nil {
		args = append(args, "standby", c.Standby.Group)
	}
	if c.Accesses != nil {
		args = append(args, "capa", capAccesses)
	}
	if c.Renew != nil {
		args = append(args, "renews", "1")
	}
	if c.Setup != nil {
		args = append(args, "setup", string(c.Setup()), "capa", protocol.CapSaves)
	}
	return step{"REPLCONF holdfast", u.introduced, args}
}

// rewind lets the replica discard the writes that the master does not have. If that rolls its data back to an earlier
// epoch, rewind repeats the handshake command "REPLCONF holdfast" to report that epoch.
func (u *upstream) rewind() error {
	if u.from.Unfit {
		return nil
	}
	f, told := u.l.cfg.Follower, u.from.Epoch
	if err := u.l.enter(func() error { return f.Rewind(u.l.ctx, u.master) }); err != nil {
		return err
	}
	if u.from = f.ResumePoint(); u.from.Epoch == told {
		return nil
	}
	return u.exchange([]step{u.introduction()})
}

func (c *LinkConfig) login() (user, password string) {
	if c.Login == nil {
		return "", ""
	}
	return c.Login()
}

// step is a request of the handshake with the function that checks its reply.
type step struct {
	name string
	take func(reply string) error
	args []string
}

func (u *upstream) exchange(steps []step) error {
	var out []byte
	for _, s := range steps {
		out = resp.AppendCommand(out, s.args...)
	}
	if err := u.write(out); err != nil {
		return err
	}
	for _, s := range steps {
		line, err := u.line()
		if err == nil {
			err = s.take(line)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

func ignore(string) error { return nil }

func mustAccept(reply string) error {
	if strings.HasPrefix(reply, "-") {
		return unexpected(reply)
	}
	return nil
}

// acceptOrOpen checks the reply to AUTH. Besides success, it accepts the error from a master whose
// default user has no password yet, so that replicas can be given a password before their master
// requires it.
func acceptOrOpen(reply string) error {
	if strings.HasPrefix(reply, "-ERR AUTH <password> called without any password configured") {
		return nil
	}
	return mustAccept(reply)
}

// unexpected converts an unexpected handshake reply into an error. For a RESP error it uses the
// error's text. Otherwise it quotes only the start of the reply, because the peer may not be a Redis
// server at all.
func unexpected(reply string) error {
	text, isError := strings.CutPrefix(reply, "-")
	if isError && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) {
		return errors.New(text)
	}
	return fmt.Errorf("unexpected reply %.100q", reply)
}

// pingReply checks the reply to the handshake's PING. Besides success, it accepts the errors from a
// master that requires AUTH first, and MISCONF from a master whose disk is failing. Replication from a
// failing master matters most, because a replica must take over from it.
func pingReply(reply string) error {
	for _, ok := range []string{"+", "-NOAUTH", "-NOPERM", "-ERR operation not permitted", "-MISCONF"} {
		if strings.HasPrefix(reply, ok) {
			return nil
		}
	}
	return unexpected(reply)
}

// introduced parses the master's reply to REPLCONF holdfast, "+HOLDFAST 1 run-id … data-epoch …
// history …", into u.master. Any other reply means that the master is a plain Redis.
func (u *upstream) introduced(reply string) error {
	words := strings.Fields(reply)
	if len(words) < 2 || words[0] != "+HOLDFAST" {
		return nil
	}
	u.master.Native = true
	for i := 2; i+1 < len(words); i += 2 {
		switch words[i] {
		case "run-id":
			u.master.RunID = words[i+1]
		case "data-epoch":
			epoch, err := strconv.ParseUint(words[i+1], 10, 64)
			if err != nil {
				return err
			}
			u.master.Epoch = epoch
		case "capa":
			u.master.KnowsProgress = u.master.KnowsProgress || words[i+1] == protocol.CapProgress
			u.master.KnowsMachines = u.master.KnowsMachines || words[i+1] == protocol.CapMachines
			u.master.KnowsAccesses = u.master.KnowsAccesses || words[i+1] == capAccesses
		case "clock":
			u.clock = dataclock.Parse(words[i+1])
		case "group":
			u.master.Group = words[i+1]
		case "saves-from":
			u.master.SavesFrom, _ = strconv.ParseInt(words[i+1], 10, 64)
		case "lineage":
			u.master.Lineage = words[i+1]
		case "history":
			h, err := ParseHistory(words[i+1])
			if err != nil {
				return err
			}
			u.master.History = h
		}
	}
	return nil
}

// psync asks the master to continue the stream. It reports whether the master wants a full resync
// instead.
func (u *upstream) psync() (full bool, err error) {
	id, offset := u.wanted()
	u.l.cfg.Log.Info(fmt.Sprintf("Trying a partial resynchronization (request %s:%s).", id, offset))
	request := []string{"PSYNC", id, offset}
	standby := u.l.cfg.Standby
	if standby != nil {
		request[0] = standby.PSYNC()
	}
	answered := u.l.cfg.TakeOver
	if answered != nil {
		request = append(request, "FAILOVER")
	}
	if err := u.write(resp.AppendCommand(nil, request...)); err != nil {
		return false, err
	}
	reply, err := u.line()
	if err != nil {
		return false, u.failCopy(fmt.Errorf("PSYNC: %w", err))
	}
	if answered != nil {
		u.l.cfg.TakeOver = nil
		answered(strings.HasPrefix(reply, "+"))
	}
	if err := u.renewNames(reply); err != nil {
		return false, err
	}
	words := strings.Fields(reply)
	switch {
	case len(words) == 3 && words[0] == "+FULLRESYNC":
		pos, err := strconv.ParseUint(words[2], 10, 64)
		if err != nil || pos > maxPosition || len(words[1]) != IDLen {
			return false, fmt.Errorf("PSYNC: %w", unexpected(reply))
		}
		if standby != nil {
			if err := standby.AcceptResync(); err != nil {
				return false, err
			}
		}
		u.sync = Sync{Master: u.master, ID: words[1], Offset: pos, Size: -1}
		u.l.cfg.Log.Info(fmt.Sprintf("Full resync from master: %s:%d", words[1], pos))
		return true, nil
	case len(words) == 1 && words[0] == "+CONTINUE":
		return false, u.resume(u.from.ID)
	case len(words) == 2 && words[0] == "+CONTINUE" && len(words[1]) == IDLen:
		return false, u.resume(words[1])
	case strings.Contains(reply, "BGSAVE"): // other errors have cost the master nothing
		return false, u.failCopy(fmt.Errorf("PSYNC: %w", unexpected(reply)))
	}
	return false, fmt.Errorf("PSYNC: %w", unexpected(reply))
}

// wanted returns the arguments of PSYNC. A Holdfast master is sent the real offset even in a request
// for a full resync; otherwise that master would conclude that the replica has lost writes it had
// acknowledged.
func (u *upstream) wanted() (id, offset string) {
	offset = strconv.FormatUint(u.from.Offset+1, 10)
	switch {
	case u.from.ID != "" && !u.from.Unfit && (!u.l.retries.full || u.l.cfg.Standby != nil):
		return u.from.ID, offset
	case u.from.ID != "" && u.master.Native:
		return "?", offset
	}
	return "?", "-1"
}

// resume handles the master's +CONTINUE reply: it prepares to read the stream from the replica's
// current offset, under the replication ID id.
func (u *upstream) resume(id string) error {
	if u.from.Unfit {
		return &refusal{error: errors.New("the master replied CONTINUE to a request for a full resync; this replica cannot resume from its own data and needs a snapshot")}
	}
	u.start(u.from.Offset, u.from.DB)
	return u.l.enter(func() error {
		if err := u.l.cfg.Follower.Continue(u.master, id); err != nil {
			return err
		}
		u.l.cfg.Log.Info("Successful partial resynchronization with master.")
		return u.ack()
	})
}

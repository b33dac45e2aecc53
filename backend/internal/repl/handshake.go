package repl

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// handshake introduces the replica as Redis does. It sends all requests in one write. If the master
// does not know one of them, it replies an error, which is ignored, except for AUTH.
func (u *upstream) handshake() error {
	c := &u.l.cfg
	u.from = c.Follower.ResumePoint()
	steps := []step{{"PING", pingReply, []string{"PING"}}}
	switch user, password := c.login(); {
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
	steps = append(steps,
		step{"REPLCONF capa", ignore, []string{"REPLCONF", "capa", "eof", "capa", "psync2"}},
		u.introduction())
	if err := u.exchange(steps); err != nil || !u.master.Native {
		return err
	}
	if err := u.checkGroup(); err != nil {
		return err
	}
	return u.rewind()
}

func (u *upstream) introduction() step {
	c := &u.l.cfg
	names := c.Names()
	args := []string{"REPLCONF", "holdfast", "1", "run-id", c.RunID, "incarnation", names.Incarnation,
		"data-epoch", strconv.FormatUint(u.from.Epoch, 10), "node-id", names.NodeID, "capa", protocol.CapProgress}
	if c.Renew != nil {
		args = append(args, "renews", "1")
	}
	if c.Setup != nil {
		args = append(args, "setup", string(c.Setup()))
	}
	return step{"REPLCONF holdfast", u.introduced, args}
}

// rewind lets the follower discard the writes that the master's history does not have. If its
// data then belongs to another epoch, the replica introduces itself again.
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

// step is a request of the handshake with the function that takes its reply.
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

// acceptOrOpen also takes the reply of a master whose default user needs no password yet. So a
// password can be given to the replicas before their master asks for it.
func acceptOrOpen(reply string) error {
	if strings.HasPrefix(reply, "-ERR AUTH <password> called without any password configured") {
		return nil
	}
	return mustAccept(reply)
}

// unexpected turns a reply into an error. The text is that of an error reply, or else the beginning
// of whatever came, since the other side may be no Redis at all.
func unexpected(reply string) error {
	text, isError := strings.CutPrefix(reply, "-")
	if isError && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) {
		return errors.New(text)
	}
	return fmt.Errorf("unexpected reply %.100q", reply)
}

// pingReply accepts the errors of a master that wants AUTH first, and of one whose disk fails. The replicas need
// that one's data all the more: one of them is to take over.
func pingReply(reply string) error {
	for _, ok := range []string{"+", "-NOAUTH", "-NOPERM", "-ERR operation not permitted", "-MISCONF"} {
		if strings.HasPrefix(reply, ok) {
			return nil
		}
	}
	return unexpected(reply)
}

// introduced reads +HOLDFAST 1 run-id … data-epoch … history …. Any other reply means that the
// master is a plain Redis.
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
		case "group":
			u.master.Group = words[i+1]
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
	answered := u.l.cfg.TakeOver
	if answered != nil {
		request = append(request, "FAILOVER")
	}
	if err := u.write(resp.AppendCommand(nil, request...)); err != nil {
		return false, err
	}
	reply, err := u.line()
	if err != nil {
		return false, fmt.Errorf("PSYNC: %w", err)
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
		u.sync = Sync{Master: u.master, ID: words[1], Offset: pos, Size: -1}
		u.l.cfg.Log.Info(fmt.Sprintf("Full resync from master: %s:%d", words[1], pos))
		return true, nil
	case len(words) == 1 && words[0] == "+CONTINUE":
		return false, u.resume(u.from.ID)
	case len(words) == 2 && words[0] == "+CONTINUE" && len(words[1]) == IDLen:
		return false, u.resume(words[1])
	}
	return false, fmt.Errorf("PSYNC: %w", unexpected(reply))
}

// wanted returns the arguments of PSYNC. A native master gets the offset even with the request for a full
// resync: without it, it would conclude that the replica has lost what it had acknowledged.
func (u *upstream) wanted() (id, offset string) {
	offset = strconv.FormatUint(u.from.Offset+1, 10)
	switch {
	case u.from.ID != "" && !u.from.Unfit && !u.l.retries.full:
		return u.from.ID, offset
	case u.from.ID != "" && u.master.Native:
		return "?", offset
	}
	return "?", "-1"
}

// resume continues the stream at the position of the data.
func (u *upstream) resume(id string) error {
	if u.from.Unfit {
		return &refusal{error: errors.New("the master answers the request for a full resync with CONTINUE")}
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

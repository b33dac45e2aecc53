// Package compare implements "holdfast compare". The group's master runs the comparison, and this package asks for it
// and prints the result.
package compare

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
)

const (
	pollInterval = 200 * time.Millisecond
	replyLimit   = 15 * time.Second
	attempts     = 15 // a second apart, which outlasts a failover
)

// ErrNotEqual means that a copy differs, or has not been compared. The printed result has the details.
var ErrNotEqual = errors.New("the copies have not been found equal")

// Options describe one run.
type Options struct {
	Master        func() (addr string, err error) // finds the current master
	Repair        bool
	Out, Progress io.Writer
}

// Run compares the copies. ctx carries the group's view.Access.
func Run(ctx context.Context, o Options) error {
	master, err := o.Master()
	if err != nil {
		return err
	}
	if o.Repair { // never repeated, because the next master may have the data that the operator wants to replace
		result, err := o.ask(ctx, master, "REPAIR")
		if err != nil {
			return fmt.Errorf("%w\nBefore you repeat --repair, check with holdfast status which node is the master", err)
		}
		result.Advice = ""
		if err := printResult(o.Out, result); result.Differing == nil {
			return err
		}
		fmt.Fprintln(o.Out, "Each replica that differs now saves its data in unused-differing-*, and copies the master's.")
	}
	for attempt := 1; ; attempt++ {
		result, err := o.ask(ctx, master, "START")
		if err == nil {
			return printResult(o.Out, result)
		}
		if errors.Is(err, errors.ErrUnsupported) || view.IsRefusal(err) || attempt == attempts || !poll.Sleep(ctx, time.Second) {
			return err
		}
		if next, _ := o.Master(); next != "" && next != master {
			master = next
		} else if result.Error != "" && attempt > 2 { // every attempt has the nodes hash their data
			return err
		}
		fmt.Fprintf(o.Progress, "trying again: %v\n", err)
	}
}

// ask has the master begin a comparison, and waits for its end.
func (o *Options) ask(ctx context.Context, master, action string) (protocol.Comparison, error) {
	ticket, err := send(ctx, master, action)
	for shown, shownAt := "", (time.Time{}); err == nil; {
		poll.Sleep(ctx, pollInterval) // send notices a cancellation
		var state protocol.Comparison
		var text string
		if text, err = send(ctx, master, ticket); err == nil {
			err = json.Unmarshal([]byte(text), &state)
		}
		switch {
		case err != nil:
		case state.Error != "":
			return state, fmt.Errorf("the comparison at %s has no result: %s", master, state.Error)
		case state.Progress == "":
			return state, nil
		case state.Progress != shown && time.Since(shownAt) >= time.Second:
			shown, shownAt = state.Progress, time.Now()
			fmt.Fprintln(o.Progress, shown)
		}
	}
	if reply, _ := errors.AsType[resp.Error](err); strings.HasPrefix(string(reply), "ERR unknown ") {
		err = fmt.Errorf("%w: it needs Holdfast 0.5.0 or later", errors.ErrUnsupported)
	} else if view.IsRefusal(err) {
		err = fmt.Errorf("%w; --auth-user and --auth-pass name a user with +@holdfast", err)
	}
	return protocol.Comparison{}, fmt.Errorf("the master %s cannot compare the copies: %w", master, err)
}

func send(ctx context.Context, master, word string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, replyLimit)
	defer cancel()
	conn, err := view.Dial(ctx, master)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "HOLDFAST", "COMPARE", word)
	return v.Text, err
}

// printResult returns ErrNotEqual unless all nodes have the master's data.
func printResult(w io.Writer, r protocol.Comparison) error {
	list := func(label string, addrs ...string) {
		if len(addrs) > 0 {
			fmt.Fprintf(w, "%s: %s\n", label, strings.Join(addrs, ", "))
		}
	}
	list("master", r.Master)
	list("equal", r.Equal...)
	list("not compared (down, syncing, or of another version)", r.Absent...)
	list("different", r.Differing...)
	for _, k := range r.Keys {
		if k.DB < 0 {
			fmt.Fprintf(w, "  function library %q\n", k.Name)
		} else {
			fmt.Fprintf(w, "  db %d, key %q\n", k.DB, k.Name)
		}
	}
	switch {
	case len(r.Differing) > 0:
		fmt.Fprintln(w, strings.TrimSpace("More keys may differ: the list is a sample of those that this user may read.\n"+r.Advice))
	case len(r.Absent) > 0:
		fmt.Fprintln(w, strings.TrimSpace("Not all copies were compared; see holdfast status.\n"+r.Advice))
	default:
		fmt.Fprintf(w, "All copies are equal (%d compared).\n", 1+len(r.Equal))
		return nil
	}
	return ErrNotEqual
}

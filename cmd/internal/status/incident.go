package status

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"holdfast/cmd/internal/exporter"
	"holdfast/cmd/internal/incident"
)

// History prints the last events of the group that o selects.
func History(ctx context.Context, o Options, w io.Writer) error {
	ctx, g, err := Components(ctx, o)
	if err != nil {
		return reportFailure(w, o, err)
	}
	if len(g.Sentinels) == 0 {
		return reportFailure(w, o, cmp.Or(Unseen(g), errors.New("only Holdfast's sentinels keep a history: name one with --sentinel HOST:26379")))
	}
	h := incident.AskHistory(ctx, g)
	if len(h.Events) == 0 && g.Err != nil {
		return reportFailure(w, o, fmt.Errorf("the history needs one running sentinel of the group: %w", g.Err))
	}
	if o.JSON {
		err = json.NewEncoder(w).Encode(h)
	} else {
		h.Print(w)
	}
	if len(h.Missing) == len(g.Sentinels) {
		return errors.New("no sentinel has told its events: the history needs one that runs, and admits this user")
	}
	return err
}

// Gather adds to r what it can learn about the group that o selects. It fails if that is too little, as Unseen defines it.
func Gather(ctx context.Context, o Options, r *incident.Report) error {
	loggedIn, g, err := Components(ctx, o)
	if err != nil {
		return err
	}
	var text strings.Builder
	if err := Run(ctx, o, &text); !errors.Is(err, ErrUnhealthy) {
		r.Lacks("the status", err)
	}
	r.Add("status.txt", "the verdicts, and each component's version and state", func(w io.Writer) { fmt.Fprint(w, incident.Scrub(text.String())) })
	r.AddGroup(loggedIn, g)
	t, _ := o.locate() // it has just succeeded
	r.Add("proxy.txt", "the metrics of this machine's proxy only", func(w io.Writer) {
		r.Lacks("the proxy's metrics", exporter.Print(ctx, t.proxyAdmin, w))
	})
	return Unseen(g)
}

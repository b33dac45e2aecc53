package incident

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/inforce"
	"holdfast/cmd/internal/printable"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Report gathers the files of a bug report. It reads no log, configuration file or data.
type Report struct {
	files             []file
	contents, missing string
}

type file struct{ name, text string }

// Add adds a file with what print writes, which must have no secret or data.
func (r *Report) Add(name, about string, print func(io.Writer)) {
	var b strings.Builder
	print(&b)
	r.files = append(r.files, file{name, printable.Text(b.String())})
	r.contents += fmt.Sprintf("  %-13s %s\n", name, about)
}

// Lacks notes what the report could not get, unless err is nil.
func (r *Report) Lacks(what string, err error) {
	if err != nil {
		r.missing += Scrub(fmt.Sprintf("not included: %s: %s\n", what, strings.Join(strings.Fields(err.Error()), " ")))
	}
}

// AddGroup adds the history, the settings and the metrics of the components that answer.
func (r *Report) AddGroup(ctx context.Context, g *view.Group) {
	r.Add("history.txt", "the last events", AskHistory(ctx, g).Print)
	r.Add("metrics.txt", "the numbers in INFO of each node and sentinel", func(w io.Writer) {
		for _, n := range g.Nodes {
			info, err := view.Do(ctx, conf.Node, n.Addr, "INFO", "all")
			r.Lacks("node "+n.Addr, err)
			fmt.Fprintf(w, "# node %s\n%s\n", n.Addr, metricsOf(resp.ParseInfo(info.Text)))
		}
		for _, s := range g.Sentinels {
			r.Lacks("sentinel "+s.Addr, s.Err)
			fmt.Fprintf(w, "# sentinel %s\n%s\n", s.Addr, metricsOf(s.Info()))
		}
	})
	settings := inforce.Collect(ctx, g)
	for i, c := range settings.Components {
		if settings.Components[i].Error = Scrub(c.Error); c.Error != "" {
			r.Lacks("the settings of "+c.Kind+" "+c.Addr, errors.New(c.Error))
		}
	}
	r.Add("settings.txt", "the settings in force, with the secrets hidden", settings.Print)
}

// Summary says what the report contains and lacks.
func (r *Report) Summary() string {
	return r.contents + "It names hosts, paths and users. It has no passwords, keys, values or logs.\n" + r.missing
}

// Write writes the report as a compressed tar archive.
func (r *Report) Write(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, f := range append(r.files, file{"README.txt", r.Summary()}) {
		if err := archive.WriteHeader(&tar.Header{Name: "holdfast-report/" + f.name, Mode: 0o644, Size: int64(len(f.text)), ModTime: time.Now().Truncate(time.Second)}); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, f.text); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

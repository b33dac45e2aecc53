package main

import (
	"errors"
	"fmt"
	"html"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

func plotCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "plot FILE",
		Short: "Print an SVG plot of the ratios of peerbench serve in a Markdown file",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			p, err := parsePlot(string(text))
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			p.draw(cmd.OutOrStdout())
			return nil
		},
	}
}

// ratioColumn is the prefix of the table headers by which `peerbench plot` finds the columns to draw.
const ratioColumn = "to the server "

// plot is a bar chart of ratios.
type plot struct {
	series, loads []string
	ratios        [][]float64 // the bars' values, indexed by workload and then by series
}

// parsePlot reads the first table that has ratio columns.
func parsePlot(markdown string) (*plot, error) {
	header, rows := findTable(markdown, ratioColumn)
	if len(rows) == 0 {
		return nil, errors.New("found no table printed by peerbench serve")
	}
	p := &plot{ratios: make([][]float64, len(rows))}
	for _, row := range rows {
		if len(row) != len(header) {
			return nil, fmt.Errorf("row %q has %d cells, the header has %d", row[0], len(row), len(header))
		}
		p.loads = append(p.loads, row[0])
	}
	for column, title := range header {
		name, ok := strings.CutPrefix(title, ratioColumn)
		if !ok {
			continue
		}
		p.series = append(p.series, name)
		for i, row := range rows {
			var ratio float64
			if _, err := fmt.Sscan(row[column], &ratio); err != nil || !(ratio >= 0 && ratio < math.Inf(1)) {
				return nil, fmt.Errorf("row %q: %q is not a ratio; measure this load again", row[0], row[column])
			}
			p.ratios[i] = append(p.ratios[i], ratio)
		}
	}
	return p, nil
}

// findTable returns the cells of the first table with a column whose header begins with prefix.
func findTable(markdown, prefix string) (header []string, rows [][]string) {
	for line := range strings.Lines(markdown) {
		cells := strings.Split(strings.Trim(line, "| \r\n"), " | ")
		switch {
		case header == nil:
			if slices.ContainsFunc(cells[1:], func(c string) bool { return strings.HasPrefix(c, prefix) }) {
				header = cells
			}
		case !strings.HasPrefix(line, "|"):
			return header, rows
		case !strings.HasPrefix(line, "|-"):
			rows = append(rows, cells)
		}
	}
	return header, rows
}

func (p *plot) draw(w io.Writer) {
	const width, left, right, top, bar, gap = 760, 180, 50, 62, 11, 8 // pixels
	colors := []string{"#0072b2", "#e69f00"}
	rowHeight := len(p.series)*bar + gap
	bottom := top + len(p.loads)*rowHeight
	highest := max(1, slices.Max(slices.Concat(p.ratios...)))
	x := func(ratio float64) int { return left + int(ratio/highest*(width-left-right)) }
	rect := func(x, y, dx, dy int, color string) {
		fmt.Fprintf(w, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/>`+"\n", x, y, dx, dy, color)
	}
	text := func(x, y, size int, anchor, s string) {
		fmt.Fprintf(w, `<text x="%d" y="%d" font-size="%d" text-anchor="%s">%s</text>`+"\n", x, y, size, anchor, html.EscapeString(s))
	}

	fmt.Fprintf(w, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif">`+"\n", width, bottom+26)
	rect(0, 0, width, bottom+26, "white")
	text(left, 22, 15, "start", "Holdfast's requests/s as a ratio to the server's (longer is faster)")
	rect(x(1), top-gap, 1, bottom-top+gap, "#888")
	text(x(1), bottom+15, 12, "middle", "server = 1")
	for s, name := range p.series {
		rect(left+s*140, 34, bar, bar, colors[s%len(colors)])
		text(left+s*140+bar+5, 44, 12, "start", name)
	}
	for i, name := range p.loads {
		y := top + i*rowHeight
		text(left-gap, y+rowHeight/2, 12, "end", name)
		for s, ratio := range p.ratios[i] {
			rect(left, y+s*bar, x(ratio)-left, bar-1, colors[s%len(colors)])
			rect(x(ratio)+3, y+s*bar, 25, bar, "white") // hides the vertical line at ratio 1 behind the label
			text(x(ratio)+4, y+s*bar+bar-2, 10, "start", decimal(ratio))
		}
	}
	fmt.Fprintln(w, "</svg>")
}

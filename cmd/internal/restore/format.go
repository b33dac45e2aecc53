package restore

import (
	"fmt"
	"strings"

	"holdfast/cmd/internal/printable"
)

// Count returns a number with a noun, to which it adds an s unless the number is 1.
func Count[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// list names up to ten things.
func list(names []string) string {
	const shown = 10
	text := printable.Name(strings.Join(names[:min(shown, len(names))], ", "))
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", text, len(names)-shown)
	}
	return text
}

func inKeys(n int64) string { return Count(n, "key") }

// Bytes formats a size for people, in units of 1,024.
func Bytes(n int64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%d bytes", n)
	}
	size, units := float64(n)/(1<<10), "kMGT"
	for ; size >= 1<<10 && len(units) > 1; units = units[1:] {
		size /= 1 << 10
	}
	return fmt.Sprintf("%.1f %cB", size, units[0])
}

package dataclock

import (
	"fmt"
	"strconv"
	"strings"
)

// Reading is what a master's clocks showed at one moment.
type Reading struct {
	Source string // run ID of the master; steady times of different processes cannot be compared
	Instant
}

// String returns "<run ID>:<Unix ms>:<steady ms>", the form in which readings are sent, or "" for the zero Reading.
func (r Reading) String() string {
	if r.Source == "" {
		return ""
	}
	return fmt.Sprintf("%s:%d:%d", r.Source, r.Wall, r.Steady)
}

// Parse is the inverse of Reading.String. It skips further fields, which later releases may add, and returns the
// zero Reading for any other text.
func Parse(text string) Reading {
	const bits = 50 // sums of such times cannot overflow
	fields := strings.Split(text, ":")
	if len(fields) < 3 {
		return Reading{}
	}
	wall, badWall := strconv.ParseInt(fields[1], 10, bits)
	steady, badSteady := strconv.ParseInt(fields[2], 10, bits)
	if badWall != nil || badSteady != nil {
		return Reading{}
	}
	return Reading{fields[0], Instant{wall, steady}}
}

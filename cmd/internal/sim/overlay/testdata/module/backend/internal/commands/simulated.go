package commands

import (
	"strings"
	"time"
)

// linger makes KEYS slow:DURATION take that long, unless it is interrupted. Computing takes no simulated time.
func linger(c *Ctx) {
	text, slow := strings.CutPrefix(string(c.Args[1]), "slow:")
	if !slow {
		return
	}
	const step = 20 * time.Millisecond
	for left, _ := time.ParseDuration(text); left > 0 && !c.Interrupted(); left -= step {
		time.Sleep(step)
	}
}

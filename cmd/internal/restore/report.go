package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/cmd/internal/poll"
)

// report counts at the server and prints the result. It returns an error if keys are missing.
func (j *job) report(ctx context.Context, l *loader) error {
	c, err := j.countRestored(ctx, l)
	incomplete := c.missing > l.failed.count || c.there < l.restored-c.expired
	if err == nil && incomplete && j.server.backEnd != "" && poll.Sleep(ctx, time.Second) {
		c, err = j.countRestored(ctx, l) // a proxy may have asked a replica that was behind
	}
	if err != nil {
		return fmt.Errorf("cannot count the restored keys: %w", err)
	}
	var faults []string
	if c.missing > 0 {
		faults = append(faults, fmt.Sprintf("the server is missing %s%s", inKeys(c.missing), c.example))
	}
	if l.failed.count > 0 {
		faults = append(faults, l.failed.String())
	}
	if err := l.checkEvictions(ctx); err != nil {
		faults = append(faults, err.Error())
	} else if c.missing > 0 && l.failed.count == 0 {
		faults = append(faults, "it refused none, so a client has deleted them since, or a failover has lost them")
	}
	j.progress.End() // the result must be the last line
	j.say("%s now has %s%s.", j.Server.Addr, inKeys(c.there), j.phrase())
	if len(faults) > 0 {
		return errors.New(strings.Join(faults, "; "))
	}
	result := fmt.Sprintf("Restored %d keys", min(l.restored-c.expired, c.there)) // a faulty snapshot may repeat a key
	if l.kept > 0 {
		result += fmt.Sprintf("; kept %d that existed", l.kept)
	}
	if expired := j.contents.expired + l.expired + c.expired; expired > 0 {
		result += fmt.Sprintf("; %d expired: the time to live has passed", expired)
	}
	j.say("%s", result)
	return nil
}

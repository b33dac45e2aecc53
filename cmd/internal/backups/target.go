package backups

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/check"
)

// ParseTarget reads the value of --to.
func ParseTarget(text string, now time.Time) (check.Target, error) {
	text = strings.Join(strings.Fields(text), " ")
	switch lower := strings.ToLower(text); {
	case lower == "latest", lower == "now":
		return check.Target{}, nil
	case lower == "last-flush":
		return check.Target{LastFlush: true}, nil
	case positionForm.MatchString(lower):
		return check.Target{Position: lower}, nil
	}
	at, err := parseTime(text, now)
	if err != nil {
		return check.Target{}, fmt.Errorf("--to %q: %w", text, err)
	}
	return check.Target{Time: at.Truncate(time.Second)}, nil
}

var (
	positionForm = regexp.MustCompile(`^\d+-\w+@\d+$`)
	unixForm     = regexp.MustCompile(`^@?(\d{10})(\d{3}|\.\d+)?$`) // seconds, or milliseconds
	spanPart     = regexp.MustCompile(`^(\d+(?:\.\d+)?|an? ) ?([a-z]+)(?:,? and |,? )?`)

	errNoTime = errors.New(`expected latest, last-flush, a time with its zone such as "2026-03-14 09:26:53 +01:00", ` +
		`a time such as "10m ago", or a position that holdfast backup has printed`)
)

func parseTime(text string, now time.Time) (time.Time, error) {
	if m := unixForm.FindStringSubmatch(text); m != nil {
		seconds, _ := strconv.ParseInt(m[1], 10, 64)
		return time.Unix(seconds, 0), nil
	}
	if span, ok := strings.CutSuffix(strings.ToLower(text), " ago"); ok {
		d, err := ParseSpan(span)
		return now.Add(-d), err
	}
	if _, err := ParseSpan(strings.TrimPrefix(text, "-")); err == nil {
		return time.Time{}, fmt.Errorf("write %q", strings.TrimPrefix(text, "-")+" ago")
	}
	return parseDate(text, now)
}

// spanUnits maps each unit to its spellings. Months and years have no fixed length.
var spanUnits = map[time.Duration]string{
	time.Second:        " s sec secs second seconds ",
	time.Minute:        " m min mins minute minutes ",
	time.Hour:          " h hr hrs hour hours ",
	24 * time.Hour:     " d day days ",
	7 * 24 * time.Hour: " w week weeks ",
}

// ParseSpan reads a length of time, such as "90s", "1h30m" or "2 days and 3 hours".
func ParseSpan(text string) (time.Duration, error) {
	const longest = float64(100 * 365 * 24 * time.Hour)
	var sum float64
	for rest := strings.ToLower(text); ; {
		m := spanPart.FindStringSubmatch(rest)
		if m == nil || spanUnit(m[2]) == 0 {
			return 0, fmt.Errorf(`%q is not a length of time such as 90s, 10m, 1h30m or "2 days"`, text)
		}
		count, err := strconv.ParseFloat(m[1], 64)
		if err != nil { // "a" or "an"
			count = 1
		}
		if sum += count * float64(spanUnit(m[2])); sum > longest {
			return 0, fmt.Errorf("%q is more than a century", text)
		}
		if rest = rest[len(m[0]):]; rest == "" {
			return time.Duration(sum), nil
		}
	}
}

func spanUnit(name string) time.Duration {
	for unit, names := range spanUnits {
		if strings.Contains(names, " "+name+" ") {
			return unit
		}
	}
	return 0
}

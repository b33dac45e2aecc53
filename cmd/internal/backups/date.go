package backups

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A date and time is read in three steps: the time of day, the zone after it, and the date, which is whatever
// remains. Package time cannot read the zone: it takes an abbreviation that it does not know for UTC, and a
// restore would be off by hours.
var (
	clockForm = regexp.MustCompile(`(?i)(?:^|[ T_])(\d\d?):(\d\d)(?::(\d\d)(?:[.,]\d+)?)?(?: ?([ap]m)\b)?`)
	zoneForm  = regexp.MustCompile(`(?i)^ ?(?:(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?\b(?: \(?[a-z]{3,5}\b\)?)?|([a-z][a-z0-9_/+-]*))`)
)

// dateLayouts lists the dates of ISO 8601, date(1), HTTP and Redis's log. None has the day and the month both
// as numbers before the year, because countries disagree about their order.
var dateLayouts = []string{
	"2006-1-2", "2006/1/2", "2 Jan 2006", "Jan 2 2006", "2 January 2006", "January 2 2006", "Mon 2 Jan 2006", "Mon Jan 2 2006", "Mon 2006-1-2",
}

// objectTime is the form of the times in the names of a backup's objects.
const objectTime = "20060102T150405Z0700"

// abbreviations maps the names of zones that have only one meaning to their offsets in hours.
var abbreviations = map[string]int{
	"Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "KST": 9,
	"EDT": -4, "EST": -5, "MDT": -6, "MST": -7, "PDT": -7, "PST": -8,
}

// parseDate reads a time of day with its zone. The date is optional, and may be "today" or "yesterday".
func parseDate(text string, now time.Time) (time.Time, error) {
	if at, err := time.Parse(objectTime, text); err == nil {
		return at, nil
	}
	found := clockForm.FindStringIndex(text)
	if found == nil {
		return time.Time{}, errNoTime
	}
	zone, after, err := cutZone(text[found[1]:], now)
	if err != nil {
		return time.Time{}, err
	}
	day, ok := parseDay(text[:found[0]]+" "+after, now.In(zone))
	clock, valid := parseClock(clockForm.FindStringSubmatch(text))
	if !ok || !valid {
		return time.Time{}, errNoTime
	}
	return inZone(day.Add(clock), zone)
}

// cutZone reads the zone at the beginning of text.
func cutZone(text string, now time.Time) (zone *time.Location, rest string, err error) {
	m := zoneForm.FindStringSubmatch(text)
	if m == nil {
		return nil, "", fmt.Errorf("the time has no zone: add UTC, an offset such as +01:00, or local for this machine's (%s)", now.Format("-07:00"))
	}
	rest, name := text[len(m[0]):], strings.ToUpper(m[4])
	own, ownOffset := now.Zone()
	switch hours, known := abbreviations[name]; {
	case name == "":
		zone, err = offsetZone(m[1], m[2], m[3])
	case name == "LOCAL":
		zone = now.Location()
	case name == own:
		zone = time.FixedZone(own, ownOffset)
	case known:
		zone = time.FixedZone(name, hours*3600)
	default:
		if zone, err = time.LoadLocation(m[4]); err != nil {
			err = fmt.Errorf("the zone %s is unknown here, or has several meanings: give an offset such as +01:00", m[4])
		}
	}
	return zone, rest, err
}

func offsetZone(sign, hours, minutes string) (*time.Location, error) {
	h, _ := strconv.Atoi(sign + hours)
	m, _ := strconv.Atoi(sign + minutes)
	if max(h, -h) > 14 || max(m, -m) > 59 {
		return nil, fmt.Errorf("no zone has the offset %s%s%s", sign, hours, minutes)
	}
	return time.FixedZone("", h*3600+m*60), nil
}

// parseDay returns the beginning of a day, as if it were in UTC.
func parseDay(text string, now time.Time) (day time.Time, ok bool) {
	text = strings.Join(strings.Fields(strings.ReplaceAll(text, ",", " ")), " ")
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	switch strings.TrimSuffix(strings.ToLower(text), " at") {
	case "", "today":
		return today, true
	case "yesterday":
		return today.AddDate(0, 0, -1), true
	}
	for _, layout := range dateLayouts {
		if day, err := time.Parse(layout, text); err == nil {
			return day, true
		}
	}
	return day, false
}

// parseClock returns the time since midnight for a match of clockForm.
func parseClock(m []string) (clock time.Duration, ok bool) {
	hour, _ := strconv.Atoi(m[1])
	minute, _ := strconv.Atoi(m[2])
	second, _ := strconv.Atoi(m[3])
	ok = hour < 24 && minute < 60 && second < 60
	if m[4] != "" {
		ok, hour = ok && hour >= 1 && hour <= 12, hour%12
		if strings.EqualFold(m[4], "pm") {
			hour += 12
		}
	}
	return time.Duration(hour*3600+minute*60+second) * time.Second, ok
}

// inZone returns the moment at which the clocks of a zone show wall. When daylight saving time begins or ends,
// there is no such moment or there are two.
func inZone(wall time.Time, zone *time.Location) (at time.Time, err error) {
	for _, near := range []time.Time{wall.AddDate(0, 0, -1), wall.AddDate(0, 0, 1)} {
		_, offset := near.In(zone).Zone()
		candidate := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, then := candidate.Zone(); then != offset {
			continue
		}
		if !at.IsZero() && !at.Equal(candidate) {
			return at, fmt.Errorf("that time occurred twice: give %s or %s", at.Format(time.RFC3339), candidate.Format(time.RFC3339))
		}
		at = candidate
	}
	if at.IsZero() {
		return at, fmt.Errorf("the clocks of %s skipped that time: give an offset such as +01:00", zone)
	}
	return at, nil
}

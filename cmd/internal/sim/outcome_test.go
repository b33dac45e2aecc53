package sim

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// trial selects a day. Its fields are the flags of the program.
type trial struct {
	seed        int
	only, match string
}

// outcome is what the program has printed for a trial.
type outcome struct {
	trial
	log       string
	violation string // begins with the name of the check; empty if all have held
	trace     string
	cost
}

type cost struct {
	seconds, masterChanges, requests int
	leases, recalls, joins           int
	comparisons, repairs             int
	cpu                              time.Duration
}

var (
	planLine      = regexp.MustCompile(`(?m)^plan: .*`)
	eventLine     = regexp.MustCompile(`(?m)^\S+ event ([1-9]\d*): .*`)
	summaryLine   = regexp.MustCompile(`(?m)^summary: .*`)
	crashLine     = regexp.MustCompile(`(?m)^(panic|fatal error|SIGQUIT): .*`)
	violationText = "\nviolation: "
)

func (p program) try(t trial) outcome {
	o := outcome{trial: t}
	var err error
	o.log, o.cpu, err = p.execute("-seed", strconv.Itoa(t.seed), "-only", t.only, "-match", t.match,
		fmt.Sprint("-requests=", *requests), fmt.Sprint("-packets=", *packets))
	_, unfinished := fmt.Sscanf(summaryLine.FindString(o.log), "summary: %d seconds, %d changes of master, %d requests, %d leases, %d recalls, %d joins, %d comparisons, %d repairs, trace %s",
		&o.seconds, &o.masterChanges, &o.requests, &o.leases, &o.recalls, &o.joins, &o.comparisons, &o.repairs, &o.trace)
	_, o.violation, _ = strings.Cut(o.log, violationText)
	if err = cmp.Or(err, unfinished); err != nil && o.violation == "" {
		o.violation = "crash: " + cmp.Or(crashLine.FindString(o.log), err.Error())
	}
	return o
}

func (o outcome) skipped() bool { return o.log == "skipped\n" }

func (o outcome) check() string {
	name, _, _ := strings.Cut(o.violation, ":")
	return name
}

func (o outcome) headline() string {
	first, _, _ := strings.Cut(o.violation, "\n")
	return first
}

// events returns the numbers of the events that have happened.
func (o outcome) events() (numbers []string) {
	for _, match := range eventLine.FindAllStringSubmatch(o.log, -1) {
		if !slices.Contains(numbers, match[1]) { // an event with two parts appears twice, and shrink would never end
			numbers = append(numbers, match[1])
		}
	}
	return numbers
}

// shrink leaves events out for as long as the same check fails. Any change gives the rest of the day another schedule,
// so a violation that needs luck may keep events that only provide it.
func (p program) shrink(o outcome) outcome {
	for size := (len(o.events()) + 1) / 2; size > 0; {
		if smaller, ok := p.leaveOut(o, size); ok {
			o = smaller
		} else {
			size /= 2
		}
	}
	return o
}

// leaveOut looks for size consecutive events that the violation does not need.
func (p program) leaveOut(o outcome, size int) (smaller outcome, ok bool) {
	for end := len(o.events()); end > 0; end -= size {
		t := trial{seed: o.seed}
		t.only = cmp.Or(strings.Join(slices.Delete(o.events(), max(end-size, 0), end), ","), "none")
		if smaller = p.try(t); smaller.check() == o.check() {
			return smaller, true
		}
	}
	return o, false
}

// report describes a violation, without the log.
func (o outcome) report() string {
	command := fmt.Sprint("go test ./cmd/internal/sim -run TestSeeds -seeds ", o.seed)
	for _, option := range [][2]string{{"only", o.only}, {"planted", *planted}} {
		if option[1] != "" {
			command += " -" + option[0] + " " + option[1]
		}
	}
	story := slices.Concat(planLine.FindAllString(o.log, -1), eventLine.FindAllString(o.log, -1))
	return fmt.Sprintf("seed %d: %s\n%s\nreplay: %s", o.seed, strings.TrimSpace(o.violation), strings.Join(story, "\n"), command)
}

package sessions

import (
	"slices"
	"strconv"
	"strings"
)

// Exception is a documented way in which the Holdfast deployment under test may behave differently
// from a single Redis server.
type Exception struct {
	Name    string // the name of the exception in docs/guarantees.md
	permits func(*difference) bool
	final   func(*difference) bool // optional; reports whether the difference makes the rest of the session incomparable
}

// Exceptions lists all permitted differences, in the order of the manual.
var Exceptions = []Exception{
	{Name: "Aborted transaction", permits: abortedTransaction},
	{Name: "Flushed cache", permits: flushedCache},
	{Name: "Old password", permits: rejectedPassword, final: always},
	{Name: "Moving subscriber", permits: movingSubscriber, final: func(d *difference) bool { return d.cutOff }},
	{Name: "No master", permits: noMaster, final: func(d *difference) bool { return !d.answers(refused) || d.request.isPrerequisite() }},
	{Name: "Shared subscriptions", permits: sharedSubscriptions},
	{Name: "Output limit", permits: deliveredOverLimit},
	{Name: "Messages at a crash", permits: messageAtCrash},
	{Name: "Unknown outcome", permits: unknownOutcome},
	{Name: "Write in flight", permits: writeAtLostMaster, final: always},
	{Name: "First expiry events", permits: expiredBeforeMove},
	{Name: "Overtaken request", permits: overtakenByWrite, final: always},
	{Name: "Messages at a move", permits: messageAtMove},
	{Name: "PUBLISH in a script", permits: countedAtOneNode},
}

func always(*difference) bool { return true }

func exceptionFor(d *difference) *Exception {
	for i := range Exceptions {
		if Exceptions[i].permits(d) {
			return &Exceptions[i]
		}
	}
	return nil
}

func abortedTransaction(d *difference) bool {
	return d.events.masterChanged() && d.answers(watched) && (d.text == "*nil" || d.text == "_nil")
}

func flushedCache(d *difference) bool {
	return (d.events.masterChanged() || d.servers == Cluster) && (d.kind == flush || d.flushed)
}

func rejectedPassword(d *difference) bool {
	return d.events.masterChanged() && d.request != nil && d.request.is(oldPassword) &&
		(d.text == closed || strings.Contains(d.text, "WRONGPASS"))
}

func movingSubscriber(d *difference) bool {
	events := slices.Concat(d.events, d.unheard)
	uncounted := d.miscount() < 0 && (events.masterDied() || events.masterChanged() && d.apart)
	return d.servers == Group && (uncounted || d.cutOff)
}

func messageAtCrash(d *difference) bool {
	lost := (d.kind == message || d.kind == expiry) && d.text == ""
	undone := d.answers(afterMessage) && d.text == "$nil"
	return d.servers != Group && d.events.masterDied() && (lost || d.repeated || d.reordered || undone || d.miscount() < 0)
}

func unknownOutcome(d *difference) bool {
	return d.servers != Group && d.events.masterDied() && !d.events.has(Outage) && strings.HasPrefix(d.text, "-UNKNOWN") &&
		(d.answers(publishes) || d.overtaken && d.changedNothing())
}

func noMaster(d *difference) bool {
	if d.answers(refused) {
		return strings.HasPrefix(d.text, "-UNAVAILABLE")
	}
	return d.kind == reply && d.events.has(Outage) && timedOut(d.text)
}

func sharedSubscriptions(d *difference) bool {
	countedAsOne := d.miscount() < 0 && d.text != ":0"
	stillCounted := d.miscount() == 1 && d.request.is(afterUnsubscribe)
	return d.shared && (countedAsOne || stillCounted || d.reordered && d.twoUsers)
}

func deliveredOverLimit(d *difference) bool { return d.kind == ending && d.text == delivered }

func writeAtLostMaster(d *difference) bool {
	return d.servers != Group && d.events.masterDied() && strings.HasPrefix(d.text, "-UNKNOWN") && (!d.answers(readOnly) || d.overtaken)
}

func expiredBeforeMove(d *difference) bool {
	return d.servers != Group && d.events.masterChanged() && d.kind == expiry && d.text == ""
}

func overtakenByWrite(d *difference) bool {
	return d.servers == Cluster && d.events.masterChanged() && d.overtaken && strings.HasPrefix(d.text, "-NOTAPPLIED")
}

func messageAtMove(d *difference) bool {
	lost := (d.kind == message || d.kind == expiry) && d.text == ""
	return d.servers == Cluster && d.events.masterChanged() && (lost || d.repeated || d.miscount() < 0)
}

func countedAtOneNode(d *difference) bool {
	return d.servers == Cluster && d.miscount() < 0 && d.request.args[0] == "EVAL" && slices.Contains(d.request.args, "PUBLISH")
}

// timedOut reports whether text is one of the errors that the proxy returns when it gives up waiting
// for a master.
func timedOut(text string) bool {
	return strings.HasPrefix(text, "-UNAVAILABLE") || strings.HasPrefix(text, "-UNKNOWN")
}

func (d *difference) answers(t trait) bool { return d.kind == reply && d.request.is(t) }

// changedNothing reports whether the request was a read, or a write that found nothing to change.
func (d *difference) changedNothing() bool {
	return d.answers(readOnly) || strings.HasSuffix(d.want, "nil") || strings.HasPrefix(d.want, "-")
}

// miscount compares two replies to PUBLISH, or to a transaction with several. It returns the number of receivers
// reported by the server under test minus the number reported by the reference Redis; of several differences, the
// largest. It returns 0 if the replies differ in anything else.
func (d *difference) miscount() (largest int) {
	words := strings.NewReplacer("[", " ", "]", " ")
	got, want := strings.Fields(words.Replace(d.text)), strings.Fields(words.Replace(d.want))
	if !d.answers(publishes) || len(got) != len(want) {
		return 0
	}
	for i := range got {
		if got[i] == want[i] {
			continue
		}
		counted, err1 := strconv.Atoi(strings.TrimPrefix(got[i], ":"))
		expected, err2 := strconv.Atoi(strings.TrimPrefix(want[i], ":"))
		if err1 != nil || err2 != nil {
			return 0
		}
		if largest == 0 || counted-expected > largest {
			largest = counted - expected
		}
	}
	return largest
}

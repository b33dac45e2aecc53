package protocol

import (
	"regexp"
	"strings"
	"time"
)

// The phrases are the parts of messages that another process recognizes, which may run another release. They belong to
// the protocol: writer and reader take them from here, and they never change. The rest of a message may be reworded.
// Add no phrase for a new message: give it an error code or a field.

// Phrases in error replies.
const (
	PhraseExecuting      = "executing here"                        // a command or script delays a sentinel's request, so a failover waits for the node
	PhraseExpectsTLS     = "ERR this port expects TLS"             // begins the reply to a plain client
	PhraseNotByProxy     = "not possible through a proxy"          // the command must be sent to a node
	PhraseFirstSet       = "first set "                            // the change of a user would lock a component out
	PhraseUnknownRequest = "ERR unknown request"                   // the leader is older than the sentinel that forwards to it
	PhraseMaybeDone      = "may have been carried out"             // the leader's reply was lost
	PhraseNoSuchMember   = "ERR no sentinel "                      // the sentinel to remove is not a member
	PhraseUnknownCall    = "does not know the call"                // the address agent is older than its caller
	PhraseNotLeader      = "NOTLEADER this sentinel does not lead" // a whole reply
	PhraseReplicaOf      = "NOTMASTER this node is a replica of "  // the master's address follows

	// PhraseBootstrap is the format of the reply on the sentinel's port of a machine that has not entered a group.
	PhraseBootstrap = "BOOTSTRAP this machine of group %s waits for the peers %s"
	// PhraseBootstrapAs may follow PhraseBootstrap, with the machine's own name.
	PhraseBootstrapAs = " as %s"

	// FencedText is the error reply to a LINK whose Grant has ended.
	FencedText = "FENCED the floating address has moved since these clients connected"
	// SessionEndedText is the error reply to a LINK or ALIVE whose ProxySession has ended.
	SessionEndedText = "FENCED the proxy was silent for so long that its clients may have left"
	// AcceptsIP ends the error reply to an introduction if the node's host name does not lead the leader to it,
	// and all sentinels know Introduction.IP.
	AcceptsIP = " (the leader also accepts the node's IP address)"
)

// Phrases in the reason of a topology. See topology.CodeOf.
const (
	PhraseWritesWait   = "writes wait"
	PhraseMasterDisk   = "the disk of the master "
	PhraseReplicaDisks = "replica disks are failing"
	PhraseTakesOver    = " takes over"
	PhraseShutdown     = ", because the master is shutting down"
	PhraseForce        = " FORCE"
)

// Phrases in reports.
const (
	PhraseStandbyIs = "the standby is " // begins a SiteReport.Obstacle that lies in the link to the source
	PhraseSeeStatus = "holdfast status" // in holdfast_waits_for: the node waits for the same as its group

	// These are formats of Condition.Text, which is where 0.4.0 writes and reads a condition's subject.
	PhraseMachine   = "the machine %s cannot take"
	PhraseSentinel  = "from sentinel %s: "
	PhraseReplica   = "the replica %s, "
	PhraseProxy     = "proxy %s"
	PhraseInZone    = " in zone %q"
	PhraseGoneSince = " (gone since %s UTC)"
)

// pattern returns a regular expression that matches the format, with value in the place of its verb.
func pattern(format, value string) string {
	return strings.NewReplacer("%s", value, "%q", value).Replace(regexp.QuoteMeta(format))
}

var goneProxy = regexp.MustCompile(pattern(PhraseProxy, `(\S+)`) + `(?:` + pattern(PhraseInZone, `"[^"]*"`) + `)?` + pattern(PhraseGoneSince, `(.{19})`))

var subjectsInText = map[string]*regexp.Regexp{
	"proxy-gone":           goneProxy,
	"floating-address":     regexp.MustCompile("^" + pattern(PhraseMachine, `(\S+)`)),
	"sentinel-unreachable": regexp.MustCompile(pattern(PhraseSentinel, `(\S+)`)),
	"replica-unreachable":  regexp.MustCompile(pattern(PhraseReplica, `(\S+)`)),
}

// Subjects returns the addresses or names in Subject. For a notice of 0.4.0 about a lost machine, it finds them in Text.
func (c Condition) Subjects() []string {
	subjects := strings.Fields(c.Subject)
	if inText := subjectsInText[c.Kind]; c.Subject == "" && inText != nil {
		for _, m := range inText.FindAllStringSubmatch(c.Text, -1) {
			subjects = append(subjects, m[1])
		}
	}
	return subjects
}

// GoneProxies yields the address of each proxy that Text names as gone, and the time of its last sign of life.
func (c Condition) GoneProxies(yield func(addr string, since time.Time) bool) {
	for _, m := range goneProxy.FindAllStringSubmatch(c.Text, -1) {
		if at, err := time.Parse(time.DateTime, m[2]); err == nil && !yield(m[1], at) {
			return
		}
	}
}

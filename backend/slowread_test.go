package backend_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// slowReads has a way to hold a replica's engine for each kind of slow read. Each lasts about 2.5 seconds.
var slowReads = map[string][]string{
	"command":     {"DEBUG SLEEP 2.5"},
	"transaction": {"MULTI", "DEBUG SLEEP 1.2", "DEBUG SLEEP 1.3", "EXEC"},
	"pipeline":    strings.Split(strings.Repeat("DEBUG SLEEP 0.01,", 250)+"PING", ","),
	"script":      {`EVAL_RO "` + endless + `" 0`},
}

// readSlowly sends one of slowReads. A script has no running clock, so it is killed when its time is over.
func readSlowly(p *process, requests []string) {
	p.wire().command(requests...)
	killer, killed := p.dial(p.node.Config().EffectiveControlPort()), make(chan struct{})
	time.AfterFunc(2500*time.Millisecond, func() {
		defer close(killed)
		reply(p.t, killer, "SCRIPT", "KILL")
	})
	p.t.Cleanup(func() { <-killed })
}

// vitalsOf returns the node's reply to PROBE, as a current sentinel gets it.
func vitalsOf(p *process) *protocol.ProbeReply {
	p.t.Helper()
	p.asCurrentSentinel()
	reply, err := protocol.ParseProbeReply(p.group("", "PROBE g 1 0 0"))
	if err != nil {
		p.t.Fatal(err)
	}
	return reply
}

// A sentinel gets no field that its release does not know.
func TestNewerReportsNeedTheCapability(t *testing.T) {
	t.Parallel()
	p := found(t, 1, 0)[0]
	for hello, knows := range map[string]bool{"HELLO 1 CAPA progress": false, "HELLO 1 CAPA progress machines": true} {
		p.group("", hello)
		for request, field := range map[string]string{"PROBE g 2 0 0": "engine-reading", "SEAL g 2": "data-keys"} {
			if _, sent := p.group("", request).Pairs()[field]; sent != knows {
				t.Errorf("after %s, the reply to %s has %s: %v", hello, request, field, sent)
			}
		}
	}
}

// A write waits for a replica that executes a slow read, also beyond write-acks-timeout, and both nodes
// tell the sentinels why.
func TestWritesWaitForASlowRead(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, requests := range slowReads {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := found(t, 2, 1, "--enable-debug-command", "yes", "--write-acks-timeout", "1500ms", "--busy-reply-threshold", "200")
			master, replica := nodes[0], nodes[1]
			readSlowly(replica, requests)
			written, done := make(chan string, 1), make(chan struct{})
			writer := master.dial(master.port)
			go func() {
				for {
					select {
					case <-done:
						written <- "OK"
						return
					case <-time.After(10 * time.Millisecond):
					}
					if got := reply(t, writer, "SET", "k", "v"); got != "OK" {
						written <- got
						return
					}
				}
			}()
			testkit.Eventually(t, "both nodes report the read", func() bool {
				return vitalsOf(replica).Vitals.Reading && vitalsOf(master).Replicas[0].Reading
			})
			close(done)
			master.soon("OK", written)
		})
	}
}

// A SEAL behind a slow read is answered with an error, so that the probes behind it are answered too, and
// succeeds after the read.
func TestSealBehindASlowRead(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, requests := range slowReads {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replica := found(t, 2, 1, "--enable-debug-command", "yes")[1]
			readSlowly(replica, requests)
			epoch := 1
			seal := func() error {
				_, err := ask(t, replica.ctl, "HOLDFAST", "SEAL", "g", fmt.Sprint(epoch))
				return err
			}
			testkit.Eventually(t, "SEAL is refused", func() bool {
				epoch++
				err := seal()
				return err != nil && strings.Contains(err.Error(), "executing here")
			})
			testkit.Eventually(t, "SEAL succeeds", func() bool { return seal() == nil })
		})
	}
}

package backend_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

var (
	// fedPeer has no address, so the group never calls it.
	fedPeer = protocol.SitePeer{Group: "other"}
	fromNil = protocol.StreamPoint{ID: "?"}

	smallBacklog = []string{"--managed", "yes", "--appendonly", "yes", "--repl-backlog-size", "16kb", "--repl-ping-replica-period", "3600"}
)

func (p *process) putSite(s protocol.Site) { p.node.ChangeSite(func(to *protocol.Site) { *to = s }) }

func (p *process) streamEnd() protocol.StreamPoint {
	h := p.node.Stream.History()
	return protocol.StreamPoint{ID: h.ID, Epoch: h.DataEpoch(), Offset: p.node.Stream.Published()}
}

// loneSource returns the master of a group of one node, which has a standby.
func loneSource(t *testing.T, flags ...string) *process {
	m := begin(t, t.TempDir(), append([]string{"--managed", "yes"}, flags...)...).loadedAsMember()
	m.leadAlone(1)
	m.putSite(protocol.Site{Peer: fedPeer})
	return m
}

// fedStandby is a standby's connection, which reads and acknowledges only when the test says so.
type fedStandby struct {
	mute
	t  *testing.T
	in *bufio.Reader
}

func (p *process) dialLines() *fedStandby {
	p.t.Helper()
	conn, err := net.Dial("tcp", p.addr())
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	return &fedStandby{mute{Conn: conn}, p.t, bufio.NewReader(conn)}
}

func (p *process) feed(group string, from protocol.StreamPoint) *fedStandby {
	p.t.Helper()
	s := p.dialLines()
	fmt.Fprintf(s, "REPLCONF holdfast 1 run-id s incarnation holder capa filler capa 0.3.0 data-epoch %d standby %s\r\n", from.Epoch, group)
	s.reply("+HOLDFAST")
	fmt.Fprintf(s, "PSYNC %s %d\r\n", from.ID, from.Offset+1)
	return s
}

// until reads up to the end of the first line that contains text.
func (s *fedStandby) until(text string) string {
	s.t.Helper()
	var all strings.Builder
	for {
		line, err := s.in.ReadString('\n')
		if all.WriteString(line); err != nil {
			s.t.Fatalf("%v before %q", err, text)
		}
		if strings.Contains(line, text) {
			return all.String()
		}
	}
}

func (s *fedStandby) reply(prefix string) *fedStandby {
	s.t.Helper()
	if got := strings.TrimSpace(s.until("\r")); !strings.HasPrefix(got, prefix) {
		s.t.Fatalf("got %q, want %s", got, prefix)
	}
	return s
}

// lacks reads until the source pauses, and fails if text arrives.
func (s *fedStandby) lacks(text string) {
	s.t.Helper()
	var got strings.Builder
	for n := int64(1); n > 0; n, _ = io.Copy(&got, s.in) {
		_ = s.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	}
	_ = s.SetReadDeadline(time.Now().Add(patience))
	if strings.Contains(got.String(), text) {
		s.t.Fatalf("the standby has received %q", text)
	}
}

// acknowledge acknowledges an offset, and lets the master m act on it.
func (s *fedStandby) acknowledge(m *process, at int) {
	s.ack(at)
	testkit.Eventually(s.t, "the master has the acknowledgement", func() bool { r, _ := m.node.Feeds.Standby(); return r.Offset == uint64(at) })
	m.node.ShareStandbyProgress()
}

// The commit usually wins the race against the feed, so the simulation does not show this rule.
func TestStandbyGetsAFenceOnlyAfterItsCommit(t *testing.T) {
	t.Parallel()
	m := loneSource(t)
	standby := m.feed("other", m.streamEnd()).reply("+CONTINUE")
	m.group("", "FEATURES g 3 -")
	m.putSite(protocol.Site{State: protocol.SiteFenced, Pending: 1, Peer: fedPeer})
	const probe = "g 1 1 1"
	testkit.Eventually(t, "the master proposes the fence", func() bool { return strings.Contains(m.fact(probe, "site"), "fenced") })
	standby.lacks("fenced")
	m.group("", fmt.Sprintf("PROBE %s SITE %s %s", probe, m.fact(probe, "site-version"), m.fact(probe, "site")))
	standby.until("fenced")
}

func TestStandbyIsFedOnlyWhatIsConfirmed(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	m := begin(t, t.TempDir(), "--managed", "yes", "--rdbcompression", "no", "--write-acks-timeout", "60s").loadedAsMember()
	m.group("", fmt.Sprintf("PROMOTE g 1 %s 1 1 holder", m.sealFor(1).RunID))
	m.putSite(protocol.Site{Peer: fedPeer})
	m.feed("other", fromNil).reply("-NOTMASTER")
	holder := newMuteAs(t, m, "holder")
	testkit.Eventually(t, "the master serves", func() bool { return m.fact("g 1 1 1", "serving") == "1" })
	write := func(key string, size int) {
		before := m.offset()
		m.wire().send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(key), key, size, strings.Repeat("x", size)))
		testkit.Eventually(t, "it is written", func() bool { return m.offset() > before+size })
	}

	streamed := m.feed("other", m.streamEnd()).reply("+CONTINUE")
	write("first", 1000)
	streamed.acknowledge(m, m.offset()) // under the holder's incarnation
	streamed.lacks("first")
	if r := m.node.Feeds.Replicas(); len(r) != 1 || m.info("connected_slaves") != "1" || m.node.Confirm.Count(uint64(m.offset())) != 0 {
		t.Errorf("the standby counts as a replica: %+v", r)
	}
	holder.ack(m.offset())
	streamed.until("first")
	streamed.Close()

	write("second", 1000)
	copied := m.feed("other", fromNil)
	if keepalive := copied.until("\n"); keepalive != "\n" {
		t.Fatalf("got %q before the snapshot is confirmed", keepalive)
	}
	testkit.Eventually(t, "the snapshot is taken", func() bool {
		write("padding", 1000)
		r, _ := m.node.Feeds.Standby()
		return r.State == repl.FeedWait && r.Behind > 0
	})
	cut := m.offset()
	write("third", 6*mb) // enough to be buffered on disk
	copied.lacks("FULLRESYNC")
	holder.ack(cut)
	copied.reply("+FULLRESYNC").lacks("third")
	holder.ack(m.offset())
	copied.until("third")
}

func TestOnlyAConfirmedMasterRefusesAStandbyOfAnother(t *testing.T) {
	t.Parallel()
	m := begin(t, t.TempDir(), "--managed", "yes", "--write-acks-timeout", "60s").loadedAsMember()
	m.group("", fmt.Sprintf("PROMOTE g 1 %s 1 1 holder", m.sealFor(1).RunID))
	m.putSite(protocol.Site{Peer: fedPeer})
	holder := newMuteAs(t, m, "holder")
	testkit.Eventually(t, "the master serves", func() bool { return m.fact("g 1 1 1", "serving") == "1" })
	holder.ack(m.offset())
	later := protocol.StreamPoint{ID: repl.NewID(), Epoch: 1, Offset: 5000} // the record of epoch 2 has not arrived
	m.feed("other", later).reply("-NOTMASTER")

	testkit.Eventually(t, "a master whose replica answers refuses the standby", func() bool {
		before, standby := m.offset(), m.feed("other", later)
		testkit.Eventually(t, "the master asks its replica", func() bool { return m.offset() > before })
		holder.ack(m.offset())
		return strings.Contains(standby.until("\r"), "+FULLRESYNC")
	})
}

func TestFeedEndsWithTheState(t *testing.T) {
	t.Parallel()
	m := loneSource(t)
	m.feed("stranger", fromNil).reply("-NOSTANDBY")
	for _, next := range []protocol.Site{
		{},
		{Peer: protocol.SitePeer{Group: "third"}},
		{Peer: fedPeer, State: protocol.SiteFenced},
		{Peer: fedPeer, State: protocol.SiteCopying},
		{Peer: fedPeer, State: protocol.SiteFollowing},
		{Peer: fedPeer, State: protocol.SiteStuck},
	} {
		m.putSite(protocol.Site{Peer: fedPeer})
		s := m.feed("other", m.streamEnd()).reply("+CONTINUE")
		m.putSite(protocol.Site{Peer: fedPeer, State: protocol.SiteFenced, Pending: 1})
		s.until("fenced")
		m.putSite(next)
		if rest, err := io.ReadAll(s.in); err != nil || strings.Contains(string(rest), "group.site") {
			t.Errorf("%+v: %v after %q", next, err, rest)
		}
		m.feed("other", fromNil).reply("-NOSTANDBY")
	}
	m.putSite(protocol.Site{Peer: fedPeer})
	s := m.feed("other", m.streamEnd()).reply("+CONTINUE")
	m.sealFor(2)
	if _, err := io.ReadAll(s.in); err != nil {
		t.Errorf("a former master keeps the connection: %v", err)
	}
}

func TestStandbyThatCannotContinueGetsNoSnapshot(t *testing.T) {
	t.Parallel()
	m := loneSource(t)
	ahead := m.streamEnd()
	ahead.Offset += mb
	if rest, err := io.ReadAll(m.feed("other", ahead).reply("+FULLRESYNC").in); err != nil || len(rest) > 0 {
		t.Errorf("%v after %.40q", err, rest)
	}
}

func TestStalledStandbyDelaysNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	m := loneSource(t, "--rdbcompression", "no", "--repl-timeout", "3600", "--repl-backlog-max-size", "1mb")
	m.must(fmt.Sprintf("SETRANGE large %d x", 24*mb))
	copying := m.feed("other", fromNil).reply("+FULLRESYNC")
	m.must("SAVE")
	r := begin(t, t.TempDir())
	r.catchesUp(m)
	r.stop()
	if s, _ := m.node.Feeds.Standby(); s.State != repl.FeedSnapshot {
		t.Fatalf("the standby has not stalled in its snapshot: %+v", s)
	}
	copying.Close()

	m.feed("other", m.streamEnd()).reply("+CONTINUE")
	m.churn(64)
	testkit.Eventually(t, "a shutdown would not wait", func() bool { return !m.node.AwaitsReplicaAtShutdown() })
	m.churn(32 << 10)
	testkit.Eventually(t, "the standby holds no memory", func() bool { _, ok := m.node.Feeds.Standby(); return !ok && m.backlog() < 16*mb })
}

// restartGroup stops all nodes, and starts them with the first as the master of an epoch.
func restartGroup(t *testing.T, all []*process, epoch int) {
	for _, p := range all {
		p.stop()
	}
	for i, p := range all {
		all[i] = begin(t, p.dir, smallBacklog...).loadedAsMember()
	}
	takesOver(t, all[0], epoch, all[1:]...)
}

func TestStreamIsRetainedForTheStandby(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, pair := range map[string]func(m *process) protocol.StreamPoint{
		"after a copy": func(m *process) protocol.StreamPoint {
			m.putSite(protocol.Site{Peer: fedPeer})
			m.feed("other", fromNil).reply("+FULLRESYNC").Close()
			m.must("BGREWRITEAOF") // only the base file says what to retain
			m.rewritten()
			return m.streamEnd()
		},
		"after a promotion": func(m *process) protocol.StreamPoint {
			at := m.streamEnd()
			m.putSite(protocol.Site{Peer: fedPeer, Promotion: protocol.SitePromotion{New: at}})
			return at
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, smallBacklog...)
			from := pair(all[0])
			all[0].churn(512)
			for i, epoch := range []int{2, 3} { // a rolling restart
				takesOver(t, all[1-i], epoch, all[i])
				all[1-i].feed("other", from).reply("+CONTINUE").until("fills")
				all[1-i].churn(64)
				all[i].stop()
				all[i] = begin(t, all[i].dir, smallBacklog...).loadedAsMember()
				all[i].followIn(epoch, all[1-i])
				all[i].inSync()
			}
			restartGroup(t, all, 4)
			m := all[0]
			s := m.feed("other", from).reply("+CONTINUE")
			m.must("SET last write")
			s.until("last")

			released := func() bool { m.must("INCR n"); return max(m.backlog(), all[1].backlog()) < 128<<10 }
			s.acknowledge(m, m.offset())
			testkit.Eventually(t, "what is acknowledged is released", released)
			m.node.AnnounceSetup()
			idle := m.offset()
			if s.acknowledge(m, idle); m.offset() != idle {
				t.Error("the acknowledgement of a record has caused another")
			}
			s.Close()
			m.churn(512)
			m.putSite(protocol.Site{})
			testkit.Eventually(t, "nothing is retained without a peer", released)
		})
	}
}

// A Redis that follows the group as its way back has no run ID, by which sentinels adopt a replica, and confirms
// no write.
func TestRedisReplicaIsNoHolder(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, server := all[0], redis(t)
	server.follows(m)
	all[1].stop()
	before, w := m.offset(), m.wire()
	w.command("SET k v")
	testkit.Eventually(t, "only Redis has acknowledged the write", func() bool {
		r := m.node.Feeds.Replicas()
		return len(r) == 1 && r[0].Offset > uint64(before) && r[0].RunID+r[0].Incarnation == ""
	})
	if got := m.node.Confirm.Confirmed(); got > uint64(before) {
		t.Errorf("confirmed up to %d, but the holder stopped at %d", got, before)
	}
}

// After a crash, a master that needs no acknowledgements returns with only what is on its disk.
func TestStandbyIsFedNoWriteThatAFailedDiskLacks(t *testing.T) {
	t.Parallel()
	faults := map[string]func(*disktest.Disk){
		"full disk":     func(d *disktest.Disk) { d.Limit(0) },
		"failing syncs": func(d *disktest.Disk) { d.FailSyncs(true) },
	}
	masters := map[string]struct{ policy, holders string }{
		"alone":                    {"everysec", ""},
		"alone with always":        {"always", ""},
		"write-acks 0 with always": {"always", "holder"},
	}
	for fault, fail := range faults {
		for name, master := range masters {
			t.Run(name+", "+fault, func(t *testing.T) {
				t.Parallel()
				disk := disktest.New()
				flags := []string{"--managed", "yes", "--appendonly", "yes", "--appendfsync", master.policy, "--repl-ping-replica-period", "3600"}
				m := beginOn(t, disk, t.TempDir(), flags...).loadedAsMember()
				m.group("", fmt.Sprintf("PROMOTE g 1 %s 1 0 %s", m.sealFor(1).RunID, master.holders))
				testkit.Eventually(t, "the master serves", func() bool { return m.fact("g 1 1 1", "serving") == "1" })
				m.lease(1, time.Hour)
				m.putSite(protocol.Site{Peer: fedPeer})
				streamed := m.feed("other", m.streamEnd()).reply("+CONTINUE")
				m.must("SET before v")

				fail(disk)
				m.wire().command("SET refused v")
				testkit.Eventually(t, "the write has failed", func() bool { return m.info("aof_last_write_status") == "err" })
				streamed.until("before")
				streamed.lacks("refused")

				disk.Limit(-1)
				disk.FailSyncs(false)
				streamed.until("refused")
			})
		}
	}
}

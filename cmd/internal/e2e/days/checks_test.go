package days

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"holdfast/election/topology"
)

// checkReplicas sends writes whose results could depend on a node's history, and compares the data of all nodes.
func (d *day) checkReplicas() {
	grow, shrink := []string{"SADD", "set"}, []string{"SREM", "set"}
	for range 400 {
		grow, shrink = append(grow, fmt.Sprint("m", d.IntN(2000))), append(shrink, fmt.Sprint("m", d.IntN(2000)))
	}
	for _, request := range [][]string{
		grow, shrink, {"SPOP", "set", "3"},
		{"SORT", "set", "BY", "missing:*", "ALPHA", "LIMIT", "0", "50", "STORE", "sorted"},
	} {
		d.await("the endpoint executes "+request[0], func() error {
			_, err := d.members[0].do(proxyPort, 20*time.Second, request...)
			return err
		})
	}
	d.await("all nodes have the same data, and one is the master", func() error {
		digests, masters := map[string][]*machine{}, []*machine(nil)
		for _, m := range d.members {
			v, err := m.do(nodePort, 10*time.Second, "DEBUG", "DIGEST")
			if err != nil {
				return err
			}
			digests[v.Text] = append(digests[v.Text], m)
			if m.info(nodePort)["role"] == "master" {
				masters = append(masters, m)
			}
		}
		if len(digests) != 1 || len(masters) != 1 {
			return fmt.Errorf("the digests are %v, and the masters %v", digests, masters)
		}
		return nil
	})
}

// checkReplicates returns nil if the group lists the machine's node as a connected replica.
func (d *day) checkReplicates(m *machine) error {
	t, err := d.topology()
	if err != nil {
		return err
	}
	listed := slices.ContainsFunc(t.Replicas, func(n topology.Node) bool { return n.Up && d.memberAt(n.Addr) == m })
	if link := m.info(nodePort)["master_link_status"]; !listed || link != "up" {
		return fmt.Errorf("its link is %q, and the group has the replicas %v", link, t.Replicas)
	}
	return nil
}

// epoch returns the group's epoch, or 0 before its first start.
func (d *day) epoch() (epoch uint64) {
	if len(d.members) > 0 {
		d.await("the sentinels report the epoch", func() error {
			t, err := d.topology()
			if err == nil {
				epoch = t.Epoch
			}
			return err
		})
	}
	return epoch
}

// checkEpochs fails if an event has caused a storm of failovers.
func (d *day) checkEpochs(before uint64) {
	const plenty = 30
	if now := d.epoch(); now > before+plenty {
		d.Fatalf("one event took the group from epoch %d to %d", before, now)
	}
}

var harmfulAdvice = regexp.MustCompile(`(?im)^.*([:,;.]|and|or) (empty|delete|wipe) (/|(its|the|this|that)( \S+)? (directory|dir)\b).*$`)

func (d *day) checkAdvice() {
	for _, m := range d.machines {
		d.checkHarmless(m, m.read(m.log))
	}
}

// checkHarmless fails if a machine has advised emptying a directory. It cannot know whether that is the last copy.
func (d *day) checkHarmless(m *machine, said string) {
	if line := harmfulAdvice.FindString(said); line != "" {
		d.Fatalf("%s advises: %s", m, line)
	}
}

// writeAcks returns the number of replicas that must confirm a write now.
func (d *day) writeAcks() (acks int) {
	d.await("the sentinels report write-acks", func() error {
		t, err := d.topology()
		if err == nil {
			acks = t.WriteAcks
		}
		return err
	})
	return acks
}

// slowRead returns a read that keeps a node busy for about the given time.
func (d *day) slowRead(length time.Duration) []string {
	fill := []string{"SADD", "large"}
	for i := range 20000 {
		fill = append(fill, fmt.Sprint("member", i))
	}
	master := d.master()
	d.must(master.do(proxyPort, 20*time.Second, fill...))
	fill[1] = "large too"
	d.must(master.do(proxyPort, 20*time.Second, fill...))
	read := func(pairs int) []string {
		request := []string{"SINTERCARD", strconv.Itoa(2 * pairs)}
		for range pairs {
			request = append(request, "large", "large too")
		}
		return request
	}
	const sample = 100
	began := time.Now()
	d.must(master.do(nodePort, 20*time.Second, read(sample)...))
	return read(int(sample * length / time.Since(began)))
}

package replycache

import (
	"fmt"
	"testing"

	"holdfast/backend/protocol"
)

// master writes to a cache, and assures its open links when the cache asks for that.
type master struct {
	Cache
	open, assurances int
	end              uint64
}

func (m *master) write(link string, seq uint64) {
	m.end++
	if keep(&m.Cache, link, seq, m.end, "job"); m.NeedsAssurance(m.open) {
		m.NoteAssurance(at(m.end))
		m.assurances++
	}
}

// Half of a crowd has been served when the master dies, and the other half is still blocked. The cache is full of the
// links of dead proxies. Every lost link is resolved, although each worker then takes a job on a new one.
func TestCrowdSurvivesFailover(t *testing.T) {
	const workers = 70_000
	m := master{open: workers}
	for i := range 2*maxLinks - workers/2 - 1 {
		m.write(fmt.Sprint("dead", i), 1)
	}
	sent := m.end
	for i := range workers / 2 {
		m.write(fmt.Sprint("served", i), 1)
	}
	assured := m.Assured().Offset
	for i := range workers {
		m.write(fmt.Sprint("new", i), 1)
	}
	m.is(t, "blocked", 1, assured, "", notExecuted)
	m.is(t, "served0", 1, sent, "job", executed)
}

func TestAssurancesAreRare(t *testing.T) {
	const open = 3 * fewWriters
	m := master{open: open}
	for i := range uint64(10 * open) {
		m.write(fmt.Sprint("steady", i%open), 1+i/open)
	}
	if m.assurances > 0 {
		t.Errorf("%d assurances, though the same links keep writing", m.assurances)
	}
	m = master{open: 1}
	for i := range 10 * fewWriters {
		m.write(fmt.Sprint("brief", i), 1)
		m.Release(protocol.Receipt{Link: fmt.Sprint("brief", i), Through: protocol.WholeLink})
	}
	if m.assurances > 0 {
		t.Errorf("%d assurances, though the cache stays empty", m.assurances)
	}
}

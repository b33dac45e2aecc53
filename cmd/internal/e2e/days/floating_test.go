package days

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

// floatingIP is outside the range of network.newIP.
const floatingIP = "192.0.2.253"

// awaitOneHolder is called when all faults have healed. Within 4 seconds exactly one machine must have the floating
// address, and clients must reach its proxy there.
func (d *day) awaitOneHolder() {
	if d.settings["floating-address"] == "" {
		return
	}
	healed := time.Now()
	d.await("one member holds the floating address", func() error {
		holders := slices.DeleteFunc(slices.Clone(d.machines), func(m *machine) bool {
			return !strings.Contains(m.read(fmt.Sprintf("/proc/%d/net/fib_trie", m.keeper)), floatingIP)
		})
		if len(holders) != 1 || !slices.Contains(d.members, holders[0]) {
			return fmt.Errorf("the holders are %v", holders)
		}
		conn, err := client.Dial(d.Context(), floatingIP+d.endpointPort(), client.Options{TLS: d.tls, Timeout: time.Second})
		if err == nil {
			conn.Close()
		}
		return err
	})
	took := time.Since(healed)
	d.tally["~ one holder after a healing"]++
	if d.note("one holder after %.1f s", took.Seconds()); took.Seconds() > 4**harness.DrillSlack {
		d.Fatalf("the floating address had one holder only after %v", took)
	}
}

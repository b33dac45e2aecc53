package backup

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	pairCount = flag.Int("backup.pairs", 0, "measure the cost of encryption in this many pairs of windows, such as 10")
	writeSize = flag.Int("backup.size", 256, "bytes of each value that those windows write")
)

// TestMeasureEncryption compares two groups that back up the same data, of which one encrypts. Each window has the same
// writes, their upload, and one snapshot. The test reports ratios, and does not judge them.
func TestMeasureEncryption(t *testing.T) {
	if *pairCount == 0 || *keyCount == 0 {
		t.Skip("a measurement: run it with -backup.pairs and -backup.keys")
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	s, data := startStore(t), writeDataSet(t)
	flags := "--backup-url " + s.url + " --backup-credentials " + s.Credentials
	with, without := startWithData(t, data, flags+" --backup-recipients "+key.Recipient().String()), startWithData(t, data, flags)
	order := []*harness.Cluster{with, without}
	for _, group := range order {
		harness.MustDo(t, group.Master().Addr, "CONFIG", "SET", "auto-aof-rewrite-percentage", "0") // a rewrite would fall into one window
		awaitInfo(t, group.Master().Addr, "the first snapshot is stored", func(info map[string]string) bool { return info["holdfast_backup_state"] == "ok" })
	}
	var ratios []float64
	for pair := range *pairCount {
		perWrite := map[*harness.Cluster]time.Duration{}
		for _, group := range order {
			before := masterCPU(order)[group]
			writes := writeRandomValues(t, group, pair)
			forceSnapshot(t, group.Master().Addr)
			perWrite[group] = (masterCPU(order)[group] - before) / time.Duration(writes)
		}
		slices.Reverse(order)
		ratios = append(ratios, perWrite[with].Seconds()/perWrite[without].Seconds())
		t.Logf("the master's CPU per write is %v with encryption and %v without: ratio %.3f", perWrite[with], perWrite[without], ratios[pair])
	}
	slices.Sort(ratios)
	last := len(ratios) - 1
	t.Logf("the median ratio is %.3f, in a range from %.3f to %.3f", (ratios[last/2]+ratios[(last+1)/2])/2, ratios[0], ratios[last])
}

// writeRandomValues writes at writeRate for one window. The values of package load would compress to almost nothing.
func writeRandomValues(t *testing.T, group *harness.Cluster, seed int) (writes int) {
	const conns = 20
	var writers sync.WaitGroup
	defer writers.Wait()
	writes = int(window.Seconds() * writeRate)
	began := time.Now()
	for first := range conns {
		conn, err := client.Dial(t.Context(), group.Proxy(), client.Options{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		writers.Go(func() {
			defer conn.Close()
			random, value := rand.NewChaCha8([32]byte{1, byte(seed), byte(first)}), make([]byte, *writeSize)
			for i := first; i < writes; i += conns {
				time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / writeRate)))
				random.Read(value)
				if v, err := conn.Do(t.Context(), "SET", fmt.Sprintf("key:%012d", random.Uint64()%uint64(*keyCount)), string(value)); err != nil || v.Text != "OK" {
					t.Errorf("SET: %v, %v", v, err)
					return
				}
			}
		})
	}
	return writes
}

// forceSnapshot returns when the store has a new snapshot, and with it all writes.
func forceSnapshot(t *testing.T, master string) {
	const field = "holdfast_backup_last_snapshot_time"
	previous := infoAt(t, master)[field]
	age := max(time.Second, time.Since(time.Unix(integer(previous), 0)).Truncate(time.Second)-time.Second)
	harness.MustDo(t, master, "CONFIG", "SET", "backup-snapshot-interval", age.String()) // one is due now, and no second one soon
	awaitInfo(t, master, "the snapshot is stored", func(info map[string]string) bool { return info[field] != previous })
	harness.MustDo(t, master, "CONFIG", "SET", "backup-snapshot-interval", "24h")
}

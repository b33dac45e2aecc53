package copies

import (
	"bytes"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"holdfast/backend/protocol"
)

// These limits keep a report far below what a master accepts.
const (
	maxBuckets    = 8192
	keysPerBucket = 64      // until there are maxBuckets
	listedKeys    = 2048    // how many keys a round aims to list
	maxListing    = 4 << 20 // bytes
	entryBytes    = 64      // what an entry counts beside its name
	maxNamed      = 100
)

// digest is the hash of one node's data. Each key adds to the sum of a bucket, so the order of the walk does not matter,
// and the next round can list the keys of a few buckets that differ.
type digest struct {
	Sums    []uint64         `json:"sums"`
	Entries map[uint64]entry `json:"entries,omitempty"` // by the hash of database and name
	Partial bool             `json:"partial,omitempty"` // Entries lacks some keys of the listed buckets

	listed      []bool
	keys, bytes int
}

type entry struct {
	protocol.DifferingKey
	Sum uint64 `json:"sum"`
}

func bucketsFor(keys int) int { return min(keys/keysPerBucket+1, maxBuckets) }

func newDigest(o order) *digest {
	n := min(max(o.Buckets, 1), maxBuckets)
	d := &digest{Sums: make([]uint64, n), Entries: map[uint64]entry{}, listed: make([]bool, n)}
	for _, bucket := range o.Listed {
		d.listed[uint(bucket)%uint(n)] = true
	}
	return d
}

func (d *digest) add(db int, key []byte, sum uint64) {
	id := xxh3.Hash(key) + uint64(db)
	bucket := id >> 32 * uint64(len(d.Sums)) >> 32
	d.Sums[bucket] += sum
	d.keys++
	switch size := d.bytes + entryBytes + len(key); {
	case !d.listed[bucket]:
	case size > maxListing:
		d.Partial = true
	default:
		d.bytes, d.Entries[id] = size, entry{protocol.DifferingKey{DB: db, Name: bytes.Clone(key)}, sum}
	}
}

// bucketsToList returns some buckets in which each digest differs from the first. The data has that many keys.
func bucketsToList(all []digest, keys int) (listed []int) {
	first := all[0].Sums
	each := max(1, listedKeys/max(keys/len(first), keysPerBucket))
	for _, d := range all[1:] {
		for i, found := 0, 0; i < len(first) && found < each; i++ {
			if d.Sums[i] != first[i] {
				listed, found = append(listed, i), found+1
			}
		}
	}
	slices.Sort(listed)
	return slices.Compact(listed)
}

// differingKeys returns some of the listed keys that are not the same in all digests.
func differingKeys(all []digest) (keys []protocol.DifferingKey) {
	known := map[uint64]entry{}
	for _, d := range all {
		maps.Copy(known, d.Entries)
	}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		differs := func(d digest) bool {
			e, has := d.Entries[id]
			return has && e.Sum != known[id].Sum || !has && !d.Partial
		}
		if len(keys) < maxNamed && slices.ContainsFunc(all, differs) {
			keys = append(keys, known[id].DifferingKey)
		}
	}
	return keys
}

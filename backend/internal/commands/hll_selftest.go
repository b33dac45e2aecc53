package commands

import (
	"encoding/binary"
	"fmt"
	"math"

	"holdfast/backend/internal/store/types"
)

// pfselftest adds a million elements to a sparse and a dense HyperLogLog, which takes about 0.1 s. It
// checks that they agree and that the error stays within six standard deviations.
func pfselftest(c *Ctx) {
	const deviation = 1.04 / 128 // 1.04 / sqrt(registers)
	sparse := types.InitHLL(nil)
	dense, err := sparse.Dense()
	const seed = 0x9e3779b97f4a7c15 // random elements would exceed the allowed error by chance
	for n, check := uint64(1), uint64(1); n <= 1_000_000 && err == nil; n++ {
		var element [8]byte
		binary.LittleEndian.PutUint64(element[:], n^seed)
		dense, _, _ = dense.Add(element[:], 0)
		if sparse, _, err = sparse.Add(element[:], c.Options.HLLSparseMax); err != nil || n < check {
			continue
		}
		check *= 10
		allowed := math.Ceil(float64(deviation * 6 * float64(n)))
		one, _ := dense.Count()
		other, _ := sparse.Count()
		if one != other {
			err = fmt.Errorf("TESTFAILED dense/sparse disagree")
		} else if off := math.Abs(float64(one) - float64(n)); off > allowed {
			err = fmt.Errorf("TESTFAILED Too big error. card:%d abserr:%.0f", n, off)
		}
	}
	if !c.failed(err) {
		c.OK()
	}
}

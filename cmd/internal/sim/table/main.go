// Command table simulates one cell of the table of damages, which its arguments name: a seed and the cell. It prints
// the components' logs, and then the outcome or a violation. Without arguments it lists the cells.
package main

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"holdfast/cmd/internal/sim/kernel"
)

func main() {
	all := cells()
	if len(os.Args) == 1 {
		for _, c := range all {
			fmt.Println(c)
		}
		return
	}
	i := slices.IndexFunc(all, func(c cell) bool { return c.String() == strings.Join(os.Args[2:], " ") })
	if i < 0 {
		fail("usage: give a seed and a cell, or no argument for the list of cells")
	}
	seed := uint64(crc32.ChecksumIEEE([]byte(strings.Join(os.Args[1:], " "))))
	t := newTrial(all[i], rand.New(rand.NewPCG(seed, 0)))
	fmt.Printf("plan: %+v\n", t.draws)
	kernel.Run(seed, func() int {
		fmt.Println("outcome:", t.run())
		return 0
	})
}

// fail ends the program with a violation, which begins with the name of the check.
func fail(format string, args ...any) {
	fmt.Printf("violation: "+format+"\n", args...)
	os.Exit(1)
}

func must(err error) {
	if err != nil {
		fail("%v", err)
	}
}

func logf(format string, args ...any) { kernel.Log("table").Info(fmt.Sprintf(format, args...)) }

package testkit

import (
	"flag"
	"strconv"
)

// SetParallelism sets the default of -parallel, which is otherwise the number of
// CPUs. Call it from the TestMain of a package whose tests mostly wait.
func SetParallelism(n int) {
	flag.Set("test.parallel", strconv.Itoa(n))
	flag.Parse() // an explicit -parallel overrides n
}

package conf

import _ "embed" // the samples are part of the program: `holdfast … --help` and the tests print and check them

//go:embed node.toml
var nodeSample string

//go:embed sentinel.toml
var sentinelSample string

//go:embed proxy.toml
var proxySample string

// Sample returns the annotated sample file of one component, in TOML: every directive that has an effect
// there, commented out with its default. The node's sample turns on appendonly and its timestamps.
func Sample(part Part) string {
	switch part {
	case Node:
		return nodeSample
	case Sentinel:
		return sentinelSample
	}
	return proxySample
}

// Package sim runs whole deployments of the real components through bad days, in simulated time:
//
//	go test ./cmd/internal/sim -run TestSeeds -seeds 17
//
// Its tests build the program in day with an overlay, and run it once for each seed. docs/internals/simulation.md
// describes the draws and the checks.
package sim

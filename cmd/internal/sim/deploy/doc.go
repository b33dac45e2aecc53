// Package deploy runs one group on simulated machines, acts on it as an operator would, and checks its state.
//
// Each machine runs the real supervisor of `holdfast serve`, which writes the components' files, and decides whether
// to bootstrap or to join. The files in ../overlay/testdata/module turn its children into simulated processes, and
// give this package access to private state. The deployment differs from a real one in these ways:
//
//   - The supervisor does not notice that a component was killed or stopped, so the caller decides when that returns.
//   - The address agent is a model, which never fails.
//   - There are no reloads, and no process changes its scheduling policy.
//
// The package has no locks, because a frozen process might hold one. It relies on the simulation to run one goroutine
// at a time.
package deploy

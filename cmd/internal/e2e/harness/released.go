package harness

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
)

// Feature is something that not all releases have. Its value is the index of the first release with it.
type Feature int

// The features by which tests select releases.
const (
	Reload        Feature = 1 // a proxy hands its clients over to a new process
	FeatureLevels Feature = 2
	Serve         Feature = 2
	Backup        Feature = 3
	CertLogin     Feature = 3 // a proxy logs a client in by its certificate
	FreshReads    Feature = 3
	NoMessageLog  Feature = 3 // the append-only file omits messages
	Versions      Feature = 3 // a proxy names its version to the sentinels
	Zones         Feature = 3
	ReleaseGate   Feature = 4 // feature level 2
	AddressFence  Feature = 5 // a master refuses a former holder of the floating address
)

// ReleasedPrograms returns the paths of the holdfast executables of all earlier releases, oldest
// first. .ci/run builds them.
func ReleasedPrograms(t *testing.T) []string {
	t.Helper()
	return ReleasesWith(t, 0)
}

// ReleasesWith returns the ReleasedPrograms that have a feature. There is at least one.
func ReleasesWith(t *testing.T, f Feature) []string {
	t.Helper()
	all := filepath.SplitList(os.Getenv("HOLDFAST_RELEASED"))
	if len(all) <= int(f) {
		testkit.Require(t, "released", errors.New("HOLDFAST_RELEASED does not list all released programs"))
	}
	return all[f:]
}

// ReleasesWithout returns the ReleasedPrograms that lack a feature.
func ReleasesWithout(t *testing.T, f Feature) []string {
	t.Helper()
	all := ReleasedPrograms(t)
	return all[:min(int(f), len(all))]
}

// NewestWithout returns the last of the ReleasedPrograms that lack a feature.
func NewestWithout(t *testing.T, f Feature) string {
	t.Helper()
	ReleasesWith(t, f-1) // requires that the list reaches that release
	return ReleasedPrograms(t)[f-1]
}

// VersionOf returns the version of one of the ReleasedPrograms.
func VersionOf(t *testing.T, released string) string {
	t.Helper()
	return []string{"0.1.0", "0.1.0", "0.1.0", "0.2.0", "0.3.0"}[slices.Index(ReleasedPrograms(t), released)]
}

// OldestAndNewest returns the first and the last of the programs, so that a test does not take longer with
// each release.
func OldestAndNewest(programs []string) []string {
	return slices.Compact([]string{programs[0], programs[len(programs)-1]})
}

package harness

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// Feature is something that not all releases have. Its value is the index of the first release with it.
type Feature int

// The features by which tests select releases.
const (
	Reload        Feature = 1 // a proxy hands its clients over to a new process
	FeatureLevels Feature = 2
	Backup        Feature = 3
	CertLogin     Feature = 3 // a proxy logs a client in by its certificate
	FreshReads    Feature = 3
	NoMessageLog  Feature = 3 // the append-only file omits messages
	Versions      Feature = 3 // a proxy names its version to the sentinels
	Zones         Feature = 3
	ReleaseGate   Feature = 4 // feature level 2
	AddressFence  Feature = 5 // a master refuses a former holder of the floating address
	UserOrigins   Feature = 5 // a user remembers whether a file or a command made it
	SiteRoles     Feature = 5 // a new pair of sites raises feature level 3

	OneSetOfRights Feature = 6 // a user has the same rights at all nodes, whatever their files say
)

// versions are those of the releases that .ci/programs.sh lists, oldest first.
var versions = []string{"0.1.0", "0.1.0", "0.1.0", "0.2.0", "0.3.0", "0.4.0"}

// oldReleases is the number of releases before 0.3.0. Only `.ci/run releases` builds them, and it runs the tests
// that have oldReleaseMark in their names.
const (
	oldReleases    = 4
	oldReleaseMark = "OldRelease"
)

// releasedPrograms returns the executable of each of the versions, or "". HOLDFAST_RELEASED may omit the oldest.
func releasedPrograms() []string {
	listed := filepath.SplitList(os.Getenv("HOLDFAST_RELEASED"))
	return append(make([]string, max(0, len(versions)-len(listed))), listed...)
}

// releases returns the executables of versions[from:to].
func releases(t *testing.T, from, to int) []string {
	t.Helper()
	feature := "released"
	if from < oldReleases {
		feature = "old-releases"
		if test, _, _ := strings.Cut(t.Name(), "/"); !strings.Contains(test, oldReleaseMark) {
			t.Fatalf("%s needs a release before 0.3.0: put %s in its name, or CI never runs it", test, oldReleaseMark)
		}
	}
	programs := releasedPrograms()[from:to]
	if slices.Contains(programs, "") {
		testkit.Require(t, feature, errors.New("HOLDFAST_RELEASED does not reach back to "+versions[from]))
	}
	for _, program := range programs {
		_, err := os.Stat(program)
		testkit.Require(t, feature, err)
	}
	return programs
}

// EachRecentRelease runs a subtest with the executable of each release since 0.3.0.
func EachRecentRelease(t *testing.T, test func(t *testing.T, released string)) {
	for i := oldReleases; i < len(versions); i++ {
		t.Run(versions[i], func(t *testing.T) { test(t, releases(t, i, i+1)[0]) })
	}
}

// OldReleases returns the executables of the releases before 0.3.0, oldest first.
func OldReleases(t *testing.T) []string {
	t.Helper()
	return releases(t, 0, oldReleases)
}

// ReleasesWith returns the executables of the releases that have a feature, oldest first.
func ReleasesWith(t *testing.T, f Feature) []string {
	t.Helper()
	return releases(t, int(f), len(versions))
}

// ReleasesWithout returns the executables of the releases that lack a feature, oldest first.
func ReleasesWithout(t *testing.T, f Feature) []string {
	t.Helper()
	return releases(t, 0, int(f))
}

// NewestWithout returns the executable of the last release that lacks a feature.
func NewestWithout(t *testing.T, f Feature) string {
	t.Helper()
	return releases(t, int(f)-1, int(f))[0]
}

// Lacks reports whether the program is a release without the feature.
func Lacks(program string, f Feature) bool {
	return program != "" && slices.Contains(releasedPrograms()[:f], program)
}

// VersionOf returns the version of a release's executable.
func VersionOf(released string) string {
	return versions[slices.Index(releasedPrograms(), released)]
}

package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/objectstore"
)

type (
	// Timeline is the restorable history of one group.
	Timeline = archive.Timeline
	// Range is a period of a Timeline without a gap.
	Range = archive.Range
	// Target says which state of a Timeline to restore.
	Target = archive.Target
	// Point is the fixed position that a Target stands for.
	Point = archive.Point
)

// ErrRetry is wrapped by an error of a Timeline's reader if a second attempt can avoid the damaged object.
var ErrRetry = archive.ErrRetry

// OpenBackup returns the history of each group in a continuous backup, the most recently written last. source
// is a value of backup-url, or a path, and credentials a value of backup-credentials. If source is the
// directory of a node, its own files are the history, and live is true: the node may replace them at any time.
func OpenBackup(ctx context.Context, source, credentials string) (groups []Timeline, live bool, err error) {
	if !strings.Contains(source, "://") {
		if _, err := os.Stat(source); errors.Is(err, fs.ErrNotExist) || source == "" {
			return nil, false, fmt.Errorf("%q does not exist: give the value of backup-url, or the directory of a node", source)
		}
		if source, err = filepath.Abs(source); err != nil {
			return nil, false, err
		}
		if own, err := archive.OpenNode(source); !errors.Is(err, archive.ErrNoNode) {
			return []Timeline{own}, true, err
		}
	}
	store, err := objectstore.OpenExisting(source, credentials)
	if err != nil {
		return nil, false, err
	}
	groups, err = archive.Open(ctx, store)
	if err == nil && len(groups) == 0 {
		err = fmt.Errorf("%s holds neither a backup nor the files of a node: give the value of backup-url, or the directory of a node", source)
	}
	return groups, false, err
}

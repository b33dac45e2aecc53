package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/encryption"
	"holdfast/conf"
)

type (
	// Timeline is the restorable history of one group.
	Timeline = archive.Timeline
	// History is a Timeline that can also be searched, and compared with a master.
	History = archive.History
	// StoredHistory is a History in a store.
	StoredHistory = archive.StoredHistory
	// Range is a period of a Timeline without a gap.
	Range = archive.Range
	// KeyPeriod is a period in which a backup had the same public keys, or none.
	KeyPeriod = archive.KeyPeriod
	// Target says which state of a Timeline to restore.
	Target = archive.Target
	// Selection limits a Target to the flushes of some keys.
	Selection = archive.Selection
	// Point is the fixed position that a Target stands for.
	Point = archive.Point
	// Identities are the private keys of an encrypted backup.
	Identities = encryption.Identities
)

// The states of a History's branch.
const (
	BranchCopied    = archive.Copied
	BranchDismissed = archive.Dismissed
	BranchContested = archive.Contested
	BranchOriginal  = archive.Original
)

// ErrRetry is wrapped by an error of a Timeline's reader if a second attempt can avoid the damaged object.
var ErrRetry = archive.ErrRetry

// ErrOtherFile is wrapped by the error of OpenBackup for a pipe, or for a file that no node has written under that
// name. It may be a compressed snapshot.
var ErrOtherFile = errors.New("neither a backup nor a data file of a node")

const whatIsASource = "give the value of backup-url, or the directory of a node"

// BackupSettings returns the error with which a node would refuse to start because of its backup's settings, the
// files that they name, or the AWS_* variables. It does not contact the store.
func BackupSettings(c *conf.NodeConfig) error {
	if _, err := encryption.ParseRecipients(c.BackupRecipients); err != nil || c.BackupURL == "" {
		return err
	}
	if _, err := objectstore.Open(c.BackupURL, c.BackupCredentials); err != nil {
		return fmt.Errorf("backup-url: %w", err)
	}
	return nil
}

// OpenBackup returns the history of each writer of each group in a continuous backup, the most recently written last. source
// is a value of backup-url, or a path, and credentials a value of backup-credentials.
//
// If source has no backup but the files of a node, these are the history, and live is true: the node may replace
// them at any time. That Timeline is an io.Closer.
func OpenBackup(ctx context.Context, source, credentials string) (groups []Timeline, live bool, err error) {
	histories, live, err := BackupOptions{Credentials: credentials}.Open(ctx, source)
	for _, h := range histories {
		groups = append(groups, h)
	}
	return groups, live, err
}

// BackupOptions says how to read a continuous backup.
type BackupOptions struct {
	Credentials string // a value of backup-credentials
	Identities  Identities
	Progress    io.Writer // is told of a busy store, and of unreadable objects; may be nil
}

// Open is OpenBackup with these options.
func (o BackupOptions) Open(ctx context.Context, source string) (groups []History, live bool, err error) {
	path := source
	if strings.Contains(source, "://") {
		location, _ := conf.ParseBackupURL(source) // openStore reports the error
		path = location.Dir
	} else if stat, err := os.Stat(path); source == "-" || err == nil && !stat.IsDir() {
		return openNode(ctx, path, fmt.Errorf("%s is %w. A pipe or a compressed snapshot can only be restored into a server, without --to", path, ErrOtherFile))
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil, false, fmt.Errorf("%q does not exist: %s", source, whatIsASource)
	}
	if groups, err = o.openStore(ctx, source); err == nil || path == "" {
		return groups, false, err
	}
	return openNode(ctx, path, err)
}

func (o BackupOptions) openStore(ctx context.Context, source string) (groups []History, _ error) {
	store, err := objectstore.OpenExisting(source, o.Credentials, o.Progress)
	if err != nil {
		return nil, err
	}
	catalogs, err := archive.Open(ctx, archive.KeyedStore{Store: store, Keys: o.Identities})
	if err == nil && len(catalogs) == 0 {
		err = fmt.Errorf("%s holds neither a backup nor the files of a node: %s", source, whatIsASource)
	}
	restorable := slices.ContainsFunc(catalogs, func(c StoredHistory) bool { return len(c.Ranges()) > 0 })
	for _, c := range catalogs {
		if excluded := c.Excluded(); !restorable && errors.Is(excluded, objectstore.ErrUnreadable) {
			return nil, excluded
		} else if excluded != nil && o.Progress != nil {
			fmt.Fprintln(o.Progress, "Warning: some times may not be restorable:", excluded)
		}
		groups = append(groups, c)
	}
	return groups, err
}

// openNode returns the error otherwise if path has no files of a node.
func openNode(ctx context.Context, path string, otherwise error) (groups []History, live bool, err error) {
	own, err := archive.OpenNode(ctx, path)
	if errors.Is(err, archive.ErrNoNode) {
		err = otherwise
	}
	if err != nil {
		return nil, false, err
	}
	return []History{own}, true, nil
}

package standby

import (
	"errors"
	"io/fs"
	"path/filepath"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

const siteFile = "site"

// storedRecord is a node's copy of what its sentinels have committed about the group's role in a pair of sites, stored in
// dir/site. Without it, a standby that keeps no data files would take writes once its sentinels have lost their log.
type storedRecord struct {
	Group string `json:"group"`
	protocol.SiteRecord
}

func (s storedRecord) replaces(old storedRecord) bool {
	return s.Version > old.Version || s.Group != old.Group
}

// readRecord loads the record in dir. It is zero if there is none.
func readRecord(dir string) (s storedRecord, _ error) {
	err := conf.ReadCheckedJSON(filepath.Join(dir, siteFile), &s)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return storedRecord{}, err
	}
	return s, nil
}

// write stores s in dir.
func (s storedRecord) write(dir string) error {
	return conf.WriteAtomic(filepath.Join(dir, siteFile), conf.CheckedJSON(s), 0o600)
}

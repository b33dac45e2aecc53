package objectstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/conf"
)

// Open returns the store at a URL, as given in backup-url, or in the directory at a path. credentials is
// backup-credentials. Open makes no request and reads no keys. A directory that does not exist is an empty store,
// and Put creates it.
//
// Open refuses a URL that contains keys, so one that it accepts may be shown. Its errors do not quote the URL.
func Open(url, credentials string) (Store, error) {
	location, err := conf.ParseBackupURL(url)
	if err != nil {
		return nil, err
	}
	if err := checkCredentials(credentials); err != nil {
		return nil, err
	}
	if location.Dir != "" {
		root, err := filepath.Abs(location.Dir)
		return Dir(root), err
	}
	if err := completeFromEnvironment(&location); err != nil {
		return nil, err
	}
	network, err := newNetwork(location.CAFile)
	if err != nil {
		return nil, err
	}
	return newS3(location, credentials, network)
}

// OpenExisting is Open for commands. To them a directory that does not exist is a mistake, and they wait for a busy
// service. progress, which may be nil, is told so.
func OpenExisting(url, credentials string, progress io.Writer) (Store, error) {
	store, err := Open(url, credentials)
	if s, ok := store.(*s3); ok {
		s.patience, s.progress = commandPatience, progress
	}
	if root, ok := store.(Dir); ok {
		if _, err := os.Stat(string(root)); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("the directory %s does not exist: check the path, and that its file system is mounted", root)
		}
	}
	return store, err
}

package objectstore

import (
	"fmt"
	"strings"
)

// Open returns the store at a URL, as given in backup-url. credentials is backup-credentials. Open makes no
// request.
func Open(url, credentials string) (Store, error) {
	if root, ok := strings.CutPrefix(url, "file://"); ok {
		return Dir(root), nil
	}
	return nil, fmt.Errorf("%s: expected s3://bucket/prefix or file:///directory", url)
}

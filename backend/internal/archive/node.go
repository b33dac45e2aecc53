package archive

import (
	"errors"
	"fmt"
)

// ErrNoNode is wrapped by the error of OpenNode for a path that has no files of a node.
var ErrNoNode = errors.New("no data files of a node")

// OpenNode returns the history in a node's directory.
func OpenNode(dir string) (Timeline, error) { return nil, fmt.Errorf("%s has %w", dir, ErrNoNode) }

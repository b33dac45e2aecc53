// Package commanddocs implements COMMAND. It encodes the metadata from package command in the reply formats
// that clients of Redis 7.2 expect.
//
// The caller defines which commands are available and how names resolve on this node (Manual). The
// argument metadata matches Redis 7.2; the descriptions are Holdfast's own.
package commanddocs

// Package datadir manages the files in a node's data directory that record the node's identity and group
// membership, and detects whether the directory is a copy.
//
// Each identity file holds a Mark: file metadata that a copy cannot share. The Mark stays valid if the
// directory is renamed or mounted into another container, but not if it is copied, restored or
// unpacked. A block-level copy (a disk snapshot) cannot be detected here. In that case the master and
// the sentinels notice that two processes use the same ID. Where a Mark does not outlast a restart, as under
// gVisor, a node keeps its ID, but no file proves that its data is complete.
package datadir

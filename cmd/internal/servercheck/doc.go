// Package servercheck implements `holdfast check-server`, which tells whether a running Redis or Valkey
// server can move to Holdfast.
//
// Read collects Facts with commands that change nothing. Assess turns them into a Report without any
// I/O. It asks the node's own command table, directive table and ACL parser what is supported, so the
// verdict follows the node as it gains features.
//
// A query that the server refuses makes the report incomplete; it never counts as passed. Command
// statistics show neither options nor commands that have not run since the statistics were reset, so
// the report cannot cover those.
package servercheck

// Package clustertest starts a Redis Cluster for a test, and moves its slots and masters. It runs the
// redis-server that is first on the PATH, which may be a link to Valkey.
//
// A cluster never fails over by itself unless the test calls SetNodeTimeout, so that a slow machine cannot
// change the roles. A cluster takes about two seconds to start, nearly all of it spent waiting.
package clustertest

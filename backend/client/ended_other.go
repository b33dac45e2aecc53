//go:build !linux

package client

import "golang.org/x/sys/unix"

const peerClosed = unix.POLLHUP

package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// The ports that peerbench uses. They, and the nodes' control ports 10000 above them, are below the ranges
// that package freeport assigns to tests and Linux to outgoing connections. So nothing takes a port before
// the program that gets it has bound it.
const (
	firstPort = 1500
	portCount = 1000
)

// ports hands out the ports round-robin, so that deployments that start at the same time get different ones.
var ports = struct {
	sync.Mutex
	next int
}{next: rand.IntN(portCount)}

// freePorts returns the first of n consecutive free ports.
func freePorts(n int) (int, error) {
	ports.Lock()
	defer ports.Unlock()
	free := 0
	for range portCount + n {
		if ports.next == portCount {
			ports.next, free = 0, 0
		}
		port := firstPort + ports.next
		ports.next++
		if !isFree("127.0.0.1", port) || !isFree("127.0.0.1", port+10000) {
			free = 0
		} else if free++; free == n {
			return port - n + 1, nil
		}
	}
	return 0, fmt.Errorf("found no %d consecutive free ports between %d and %d", n, firstPort, firstPort+portCount)
}

func isFree(host string, port int) bool {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, itoa(port)))
	return err == nil && ln.Close() == nil
}

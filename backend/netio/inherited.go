package netio

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/resolver"
)

// Inherited holds listeners of another process. They are found by the address that they are bound
// to, because a configuration can spell one address in many ways. The zero value holds none.
type Inherited struct{ unused []net.Listener }

// Add stores the listening socket that file refers to, and closes file.
func (in *Inherited) Add(file *os.File) {
	defer file.Close()
	if ln, err := net.FileListener(file); err == nil { // a failure surfaces later, when Listen reports that the address is in use
		in.unused = append(in.unused, ln)
	}
}

// Close closes the inherited listeners that have not been reused.
func (in *Inherited) Close() {
	for _, ln := range in.unused {
		ln.Close()
	}
	in.unused = nil
}

// take removes the first listener whose address matches, and returns it; nil if there is none.
func (in *Inherited) take(matches func(net.Addr) bool) net.Listener {
	for i, ln := range in.unused {
		if matches(ln.Addr()) {
			in.unused = slices.Delete(in.unused, i, i+1)
			return ln
		}
	}
	return nil
}

// Listen is net.Listen for the TCP networks. It returns an inherited listener if one has the address.
func (in *Inherited) Listen(network, at string) (net.Listener, error) {
	return in.listen(net.ListenConfig{}, network, at)
}

func (in *Inherited) listen(cfg net.ListenConfig, network, at string) (net.Listener, error) {
	want, err := resolver.Default.Resolve(context.Background(), network, at)
	if err != nil {
		return nil, err
	}
	anyFamily := network == "tcp" && (want.IP == nil || want.IP.IsUnspecified())
	if ln := in.take(func(a net.Addr) bool {
		has, ok := a.(*net.TCPAddr)
		return ok && has.Port == want.Port && (has.IP.Equal(want.IP) || anyFamily && has.IP.IsUnspecified())
	}); ln != nil {
		return ln, nil
	}
	ln, err := cfg.Listen(context.Background(), network, want.String())
	if errors.Is(err, syscall.EADDRINUSE) && len(in.unused) > 0 {
		return in.listenBeside(cfg, network, want.String())
	}
	return ln, err
}

// listenBeside listens on an address that overlaps an inherited one, as 0.0.0.0 overlaps 127.0.0.1.
// The kernel allows that while both sockets have SO_REUSEPORT.
func (in *Inherited) listenBeside(plain net.ListenConfig, network, at string) (net.Listener, error) {
	for _, ln := range in.unused {
		reusePort(ln, 1)
		defer reusePort(ln, 0)
	}
	cfg := plain
	cfg.Control = func(network, at string, raw syscall.RawConn) (err error) {
		if plain.Control != nil {
			err = plain.Control(network, at, raw)
		}
		return errors.Join(err, setReusePort(raw, 1))
	}
	ln, err := cfg.Listen(context.Background(), network, at)
	if err == nil {
		reusePort(ln, 0)
	}
	return ln, err
}

func reusePort(ln net.Listener, on int) {
	if raw, err := ln.(syscall.Conn).SyscallConn(); err == nil {
		_ = setReusePort(raw, on)
	}
}

func setReusePort(raw syscall.RawConn, on int) error {
	return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, on) })
}

// listenUnix is ListenUnix, but returns an inherited listener if one is bound to the same file.
func (in *Inherited) listenUnix(path string, perm fs.FileMode) (net.Listener, error) {
	want, _ := os.Stat(path)
	ln := in.take(func(a net.Addr) bool {
		has, _ := os.Stat(a.String())
		return a.Network() == "unix" && (os.SameFile(has, want) || a.String() == path && path[0] == '@')
	})
	if ln == nil {
		return ListenUnix(path, perm)
	}
	if perm != 0 {
		if err := os.Chmod(path, perm); err != nil {
			return nil, errors.Join(err, ln.Close())
		}
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(true)
	return ln, nil
}

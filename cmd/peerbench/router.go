package main

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// router carries the IPv4 packets between hosts, and delays each one. Every host has a TUN device. The router runs in user
// space because many kernels lack netem. Packets within a host do not pass it.
type router struct {
	devices map[netip.Addr]*os.File
	packets chan packet // in the order in which they are due
}

type packet struct {
	data []byte
	due  time.Time
}

// newDelayedNetwork is like newNetwork, with a router in place of the bridge. The router ends with this process.
func newDelayedNetwork(delay time.Duration) (network, error) {
	n, err := newMachines()
	if err != nil {
		return nil, err
	}
	r := router{map[netip.Addr]*os.File{}, make(chan packet, 4096)}
	const configure = "link set lo up; link set %[1]s up; addr add %[2]s/24 dev %[1]s"
	err = cmp.Or(r.addDevice("hub", clientHost), ip(nil, configure, "hub", clientHost))
	for i, host := range networkHosts {
		name := "m" + itoa(i)
		err = cmp.Or(err, r.addDevice(name, host), ip(nil, "link set %s netns %d", name, n[i].PID), ip(n.on(i), configure, name, host))
	}
	if err != nil {
		return nil, err
	}
	for _, device := range r.devices {
		go r.receive(device, delay)
	}
	go r.deliver()
	return n, nil
}

func (r router) addDevice(name, host string) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open /dev/net/tun: %w", err)
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	r.devices[netip.MustParseAddr(host)] = os.NewFile(uintptr(fd), name)
	return err
}

func (r router) receive(device *os.File, delay time.Duration) {
	const mtu = 1500
	for {
		data := make([]byte, mtu)
		size, err := device.Read(data)
		if err != nil {
			return
		}
		if version := data[0] >> 4; version == 4 {
			r.packets <- packet{data[:size], time.Now().Add(delay)}
		}
	}
}

func (r router) deliver() {
	const destination = 16 // its offset in the header
	for p := range r.packets {
		for time.Until(p.due) > 0 { // time.Sleep would round up to a millisecond
			unix.Nanosleep(new(unix.NsecToTimespec(int64(time.Until(p.due)))), nil)
		}
		if device := r.devices[netip.AddrFrom4([4]byte(p.data[destination:]))]; device != nil {
			device.Write(p.data) // TCP repeats a lost packet
		}
	}
}

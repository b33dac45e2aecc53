package conf

import (
	"fmt"
	"testing"
)

func TestAddressesInProc(t *testing.T) {
	const table = `  +-- 0.0.0.0/0 3 0 4
     |-- 0.0.0.0
        /0 universe UNICAST
     +-- 127.0.0.0/31 1 0 0
        |-- 127.0.0.0
           /8 host LOCAL
        |-- 127.0.0.1
           /32 host LOCAL
     |-- 192.0.2.7
        /32 link UNICAST
     |-- 192.0.2.8
        /32 link UNICAST
        /32 host LOCAL
     |-- 192.0.2.255
        /32 link BROADCAST
`
	const ipv6 = `00000000000000000000000000000001 01 80 10 80       lo
20010db8000000000000000000000002 04 40 00 82     eth0
`
	const want = "[127.0.0.1/32 192.0.2.8/32 ::1/128 2001:db8::2/128]"
	if got := fmt.Sprint(addrsInProc("Main:\n"+table+"Local:\n"+table, ipv6)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

package manual

import (
	"fmt"
	"testing"

	"holdfast/cmd/internal/testonly/docpage"
)

// A new group gets every optional step of deploy.md before its first start. The stand-in for systemd has no sandbox and
// no mount units, so this does not show the effect of the data disk's drop-in.
func TestDeployWithDiskZonesAndAddress(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		a, b, c := s.newMachine(1), s.newMachine(2), s.newMachine(3)
		s.do(docpage.Procedure(t, "deploy.md", "Three machines"))
		s.each("mount -t tmpfs -o mode=755 disk /srv; mkdir /srv/holdfast")
		s.do(docpage.Procedure(t, "deploy.md", "Data disk"))
		zones := docpage.Procedure(t, "deploy.md", "Zones")
		for _, m := range []*machine{a, b, c} {
			m.run(zones.With("ZONE", fmt.Sprint("rack-", m.number))[0].Type())
		}
		s.do(docpage.Procedure(t, "deploy.md", "Virtual IP").With("/usr/share/holdfast/systemd", "$UNITS"))
		wants(t, s.do(docpage.Procedure(t, "deploy.md", "Start the group")), "whole: yes", "\nOK\n")

		a.await("holdfast status", "rack-1", "rack-2", "rack-3", "10.0.0.100, held by")
		s.each("test -d /srv/holdfast/data/node/appendonlydir; test ! -e /var/lib/holdfast/data")
		b.run("holdfast ca cert /etc/holdfast/group-ca.pem > ca.crt")
		b.await("holdfast cli -h 10.0.0.100 -p 6381 --tls --cacert ca.crt --password-file /etc/holdfast/password get abc", "hahahahah")
	})
}

package serve

import "testing"

func TestLoopbackNameNeedsLoopbackPeers(t *testing.T) {
	for peer, refused := range map[string]bool{"127.0.0.2": false, "192.0.2.1": true} {
		o := options{address: "localhost", peers: []string{"localhost", peer}}
		if _, err := o.findSelf(t.Context()); (err != nil) != refused {
			t.Errorf("with the peer %s: got error %v, want refused = %v", peer, err, refused)
		}
	}
}

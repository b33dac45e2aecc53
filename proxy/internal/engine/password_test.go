package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func TestCheckLogin(t *testing.T) {
	const group = "--sentinels 127.0.0.1:1 --group g "
	for _, x := range []struct {
		flags, user, pass string
		verdict           loginVerdict
		atNodes           string
	}{
		{"", "", "old", loginAccepted, "AUTH default new"},
		{"", "default", "new", loginAccepted, "AUTH default new"},
		{"", "default", "other", loginForMaster, "AUTH other"}, // which an open node refuses
		{"", "default", "", loginForMaster, "AUTH "},
		{"", "app", "new", loginForMaster, "AUTH app new"},
		{"--password-optional yes", "default", "other", loginForMaster, "AUTH default other"},
		{"--auth-user proxy --auth-pass p", "", "old", loginForMaster, "AUTH default old"},
		{"--requirepass front", "", "front", loginAccepted, "AUTH default new"},
		{"--requirepass front", "", "other", loginRejected, ""},
		{"", "holdfast-group", "old", loginAccepted, "AUTH default new"}, // Redis never sees that name
		{"--auth-user proxy --auth-pass p", "holdfast-group", "old", loginForMaster, "AUTH default old"},
		{group, "", "old", loginAccepted, "AUTH default new"},
		{group, "holdfast-group", "old", loginAccepted, "AUTH holdfast-group new"},
		{group + "--requirepass front", "", "front", loginAccepted, "AUTH default new"},
		{group + "--requirepass front", "holdfast-group", "front", loginAccepted, "AUTH default new"},
		{group + "--sentinel-kind redis", "holdfast-group", "old", loginAccepted, "AUTH default new"},
	} {
		if !strings.HasPrefix(x.flags, group) {
			x.flags += " --master 127.0.0.1:1"
		}
		settings, err := conf.New[conf.ProxyConfig](append(strings.Fields(x.flags), "--password", "new\nold")...)
		if err != nil {
			t.Fatal(err)
		}
		p, err := NewProcess(settings.Config(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		cred, verdict := fieldOf[Engine](p, "engine").checkLogin(x.user, x.pass)
		if got := strings.Join(cred.AuthArgs(), " "); verdict != x.verdict || verdict != loginRejected && got != x.atNodes {
			t.Errorf("%+v: verdict %d, %s", x, verdict, got)
		}
	}
}

func TestLoginIsDemandedAgainAfterAnOutage(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0)
	node := nodes.Masters()[0]
	node.Do("CONFIG", "SET", "requirepass", "secret")
	node.Freeze()
	_, addr := startProxy(t, "--cluster", node.Addr, "--auth-pass", "secret", "--event-loops", "1")
	c := connect(t, addr)
	sendTagged(c, "", "PING", "SET k 1")
	wantInOrder(c, "PONG") // no master can be asked
	node.Thaw()
	wantInOrder(c, "-NOAUTH ")
	fresh := connect(t, addr)
	testkit.Eventually(t, "PING needs a login", func() bool { return strings.HasPrefix(fresh.do("PING"), "-NOAUTH ") })
}

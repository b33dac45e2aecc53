package serve

import (
	"testing"

	"holdfast/conf"
)

func TestMasterAnswersReadsUnlessTheUserChooses(t *testing.T) {
	dir := t.TempDir()
	start := func(when, text, flags, want string) {
		t.Helper()
		p, cfg, err := checked(t, dir, text, "--peers ::1 "+flags)
		must(t, err)
		must(t, p.write(p.membership(p.presumed())))
		written, err := conf.Load[conf.ProxyConfig](File(dir, conf.Proxy), nil)
		must(t, err)
		if got := written.Config().ReadPolicy; got != want || cfg.proxy.ReadPolicy != want {
			t.Errorf("%s: read-policy is %s in the file and %s in the check, want %s", when, got, cfg.proxy.ReadPolicy, want)
		}
	}
	start("first start", "", "", "master")
	start("flag", "", "--read-policy prefer-replica", "prefer-replica")
	start("file", "[proxy]\nread-policy = 'nearest'", "", "nearest")
	start("setting removed", "", "", "master")

	must(t, conf.Rewrite(File(dir, conf.Proxy), conf.Proxy, conf.Change{Key: "read-policy", Remove: true}))
	start("directory of an earlier release", "", "", "master")

	running, err := conf.Load[conf.ProxyConfig](File(dir, conf.Proxy), nil)
	must(t, err)
	must(t, running.Put(conf.Pair{Name: "read-policy", Value: "prefer-replica"}))
	must(t, running.Rewrite(false))
	start("after CONFIG REWRITE", "", "", "prefer-replica")
}

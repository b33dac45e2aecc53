package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/conf"
)

// machineDir is the directory of a machine whose files a test writes, without starting it.
type machineDir struct {
	t   *testing.T
	dir string
}

// start writes the files, and checks the consistency and read-policy that the proxy loads.
func (m machineDir) start(text, flags, want string) {
	m.t.Helper()
	p, _, err := checked(m.t, m.dir, text, "--peers ::1 "+flags)
	must(m.t, err)
	must(m.t, p.write(p.membership(p.presumed())))
	written, err := conf.Load[conf.ProxyConfig](File(m.dir, conf.Proxy), nil)
	must(m.t, err)
	if got := written.Config().Consistency + " " + written.Config().ReadPolicy; got != want {
		m.t.Errorf("the reads are %q, want %q", got, want)
	}
}

func (m machineDir) edit(file, from, to string) {
	m.t.Helper()
	file = filepath.Join(m.dir, file)
	text, err := conf.ReadText(file)
	must(m.t, err)
	if !strings.Contains(text, from) {
		m.t.Fatalf("%s lacks %s:\n%s", file, from, text)
	}
	must(m.t, os.WriteFile(file, []byte(strings.Replace(text, from, to, 1)), 0o600))
}

func TestReadsAreFreshUnlessTheUserChooses(t *testing.T) {
	m := machineDir{t, t.TempDir()}
	for _, c := range []struct{ text, flags, want string }{
		{"", "", "fresh prefer-replica"},
		{"", "--read-policy master", "fresh master"},
		{"[proxy]\nread-policy = 'nearest'", "", "fresh nearest"},
		{"", "--consistency session", "session prefer-replica"},
		{"consistency = 'eventual'", "--read-policy master", "eventual master"},
		{"", "--consistency fresh", "fresh prefer-replica"},
		{"", "", "fresh prefer-replica"},
	} {
		m.start(c.text, c.flags, c.want)
	}
}

func TestReadsOfAnExistingDirectory(t *testing.T) {
	const (
		comment      = ` # holdfast: only for releases without "fresh"`
		freshDefault = `"fresh_default":true,`
	)
	for name, c := range map[string]struct {
		policy string      // the value and the comment of read-policy in the proxy's file
		record [][2]string // edits of the record
		want   string
	}{
		"0.5.0 wrote the file":            {`"master"` + comment, nil, "fresh prefer-replica"},
		"the user removed the comment":    {`"master"`, nil, "fresh master"},
		"the user changed the value":      {`"replica"` + comment, nil, "fresh replica"},
		"the user added a consistency":    {`"master"` + comment + "\nconsistency = 'session'", nil, "session prefer-replica"},
		"master was the default":          {`"master"`, [][2]string{{freshDefault, ""}}, "fresh prefer-replica"},
		"the user replaced that default":  {`"nearest"`, [][2]string{{freshDefault, ""}}, "fresh nearest"},
		"a release that had no default":   {`"master"`, [][2]string{{freshDefault, ""}, {"entrance", "unknown"}}, "fresh master"},
		"a downgrade replaced the record": {`"master"` + comment, [][2]string{{freshDefault, ""}, {"entrance", "unknown"}}, "fresh prefer-replica"},
	} {
		t.Run(name, func(t *testing.T) {
			m := machineDir{t, t.TempDir()}
			m.start("", "", "fresh prefer-replica")
			m.edit("proxy/proxy.toml", `defaults to "fresh"`, `defaults to "fresh"`+"\nread-policy = "+c.policy)
			m.edit(recordFile, "checksum", "dropped")
			for _, edit := range c.record {
				m.edit(recordFile, edit[0], edit[1])
			}
			m.start("", "", c.want)
			m.start("", "", c.want)
		})
	}
}

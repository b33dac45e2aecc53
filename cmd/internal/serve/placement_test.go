package serve

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// meantForOne matches the keys that a user means for the component of their table, although others have the directive too.
var meantForOne = regexp.MustCompile(`^(\w+\.(bind|admin|unixsocket|log.*|pidfile|event-loops|user|aclfile|(auth|sentinel)-(user|pass))|` +
	`proxy\.(port|maxclients|timeout|tcp-keepalive|client-output-buffer-limit|tls-(port|.*-file.*|ca-cert-dir|auth-.*|protocols|session-caching))|` +
	`node\.acl.*|sentinel\.write-acks|admin)$`)

// otherValue returns a valid value of d that is neither its default nor that of holdfast serve.
func otherValue(t *testing.T, d *conf.Directive, file string) string {
	usual, _ := d.Parse(d.Default, nil)
	special := map[string]string{"appendonly": "no", "aof-timestamp-enabled": "no", "user": "app on", "bind": "127.0.0.2", "floating-address": "192.0.2.1",
		"backup-url": "file:///backup", "aclfile": os.DevNull, "password-file": file, "logfile": file}[d.Name]
	for _, text := range slices.Concat([]string{special}, d.Enum, []string{"yes", "no", "7", "7000", "7mb", "7d", "KEA", "127.0.0.1:7", "7 7", "7 7 7", "normal 7 7 7",
		"a=127.0.0.1:7", "a=b", fmt.Sprint(d.Min), fmt.Sprint(d.Max), d.Default}) {
		if value, err := d.Parse(text, nil); text != "" && err == nil && (text == special || !reflect.DeepEqual(value, usual)) {
			return text
		}
	}
	t.Errorf("no value for %s", d.Name)
	return ""
}

func TestEveryDirectiveUnderEveryTable(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/file", []byte("word\n"), 0o600))
	const flags = "--peers 127.0.0.1"
	_, plain, err := checked(t, dir, "", flags)
	must(t, err)
	values, users := map[string]string{}, map[string]conf.Part{}
	holds := map[string]conf.Part{} // where the value is in effect anyway
	for _, kind := range kinds {
		for _, d := range conf.Directives(kind) {
			name := strings.TrimPrefix(d.Name, supervise.MonitorPrefix)
			if values[name] = otherValue(t, d, dir+"/file"); d.Inert == "" {
				users[name] |= kind
			} else if values[name] == d.Always {
				users[name], holds[name] = kind, kind
			}
		}
	}
	for name := range ownTypes {
		values[name] = "yes"
	}
	for name, value := range values {
		_, own := ownTypes[name]
		_, refused := supervise.Route(name, checkAllowed)
		for table, kind := range map[string]conf.Part{"": conf.All, "node": conf.Node, "sentinel": conf.Sentinel, "proxy": conf.Proxy, "raft": 0, "other": 0} {
			key, text := strings.TrimPrefix(table+"."+name, "."), strings.TrimPrefix(fmt.Sprintf("[%s]\n%s = %q", table, name, value), "[]")
			if own && table == "" || key == "raft.timeout" { // the first is no component's, and the second is a directive itself
				continue
			}
			p, c, err := checked(t, dir, text, flags)
			if err != nil {
				if !strings.Contains(err.Error(), name) {
					t.Errorf("%s: the error does not name it: %v", key, err)
				} else if (own || refused == nil && users[name] != 0 && users[name]&kind == 0) && !strings.Contains(err.Error(), "above the first table") {
					t.Errorf("%s: the error does not say where it belongs: %v", key, err)
				}
				continue
			}
			want := users[name]
			if meantForOne.MatchString(key) {
				want &= cmp.Or(map[string]conf.Part{"admin": conf.Proxy}[key], kind)
			}
			said := strings.Join(append(p.warnings, c.warnings...), "\n")
			if got := c.differing(plain) | holds[name]; (want == 0 || got&want != want) && !strings.Contains(said, "holdfast.toml:2: "+name) {
				t.Errorf("%s = %s reaches the components %03b of %03b, and the check says %q", key, value, got, want, said)
			} else if got&want == want && strings.Contains(said, "is needed by") {
				t.Errorf("%s is in its place, but the check says %q", key, said)
			}
		}
	}
}

// differing returns the components whose configuration differs in other.
func (c *configs) differing(other *configs) (all conf.Part) {
	for kind, pair := range map[conf.Part][2]any{conf.Node: {c.node, other.node}, conf.Sentinel: {c.sentinel, other.sentinel}, conf.Proxy: {c.proxy, other.proxy}} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			all |= kind
		}
	}
	return all
}

func TestSampleIsSafeToAppendTo(t *testing.T) {
	sample, err := conf.ReadText("../../../conf/holdfast.toml")
	must(t, err)
	p, c, err := checked(t, t.TempDir(), sample+"peers = ['127.0.0.1']\navailability-zone = 'a'\n", "")
	must(t, err)
	if zones := c.node.Zone + c.sentinel.Zone + c.proxy.Zone; zones != "aaa" || len(p.warnings) > 0 {
		t.Errorf("zones %q, warnings %q", zones, p.warnings)
	}
}

package status

import (
	"errors"
	"strings"
	"testing"
)

func TestLocateInContainer(t *testing.T) {
	notFound := errors.New("no group runs")
	for command, want := range map[string]error{
		"":                           notFound,
		"/sbin/init splash":          notFound,
		"/holdfast":                  notFound,
		"/holdfast up":               notFound,
		"/holdfast node --dir /data": errInContainer,
		"/holdfast sentinel s.toml":  errInContainer,
		"/holdfast status":           errInContainer,
		"/holdfast proxy -":          errInContainer,

		"/holdfast proxy --sentinels s1:26379 s2:26379 --group g":                      nil,
		"/sbin/docker-init -- /holdfast proxy --sentinels s1:26379 s2:26379 --group g": nil,
	} {
		got, err := new(Options).locateInContainer(strings.Fields(command), notFound)
		if !errors.Is(err, want) || err == nil && (got.group != "g" || len(got.state.Sentinels) != 2) {
			t.Errorf("%q: got %+v and %v, want the error %v", command, got, err, want)
		}
	}
}

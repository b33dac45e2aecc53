package join

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

func TestDamagedIdentityIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), fileName)
	want, err := loadIdentity(file)
	if err != nil {
		t.Fatal(err)
	}
	sentinels := []string{"a:26379"}
	text, err := encodeIdentity(want.cert.PrivateKey, protocol.JoinReply{Chain: want.cert.Certificate, Sentinels: sentinels})
	if err := errors.Join(err, os.WriteFile(file, text, 0)); err != nil {
		t.Fatal(err)
	}
	testkit.EachDamage(t, file, func(damage string) {
		got, err := loadIdentity(file)
		if !errors.Is(err, conf.ErrDamaged) && (err != nil || !reflect.DeepEqual(got.cert, want.cert) || !reflect.DeepEqual(got.Sentinels, sentinels)) {
			t.Errorf("%s: %v", damage, err)
		}
	})
}

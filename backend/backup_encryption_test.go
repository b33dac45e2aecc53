package backend_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"testing"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"holdfast/backend/netio/testkit"
)

// contents returns the objects with a suffix, each as it is and decompressed.
func (v *backupDir) contents(suffix string) (all []byte) {
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	defer decoder.Close()
	for _, name := range v.objects(suffix) {
		raw, err := os.ReadFile(name)
		if err != nil {
			v.t.Fatal(err)
		}
		plain, _ := decoder.DecodeAll(raw, nil)
		all = append(append(all, raw...), plain...)
	}
	return all
}

func TestEncryptedBackupShowsNoData(t *testing.T) {
	t.Parallel()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	// These patterns are short, because a snapshot's compression splits long strings.
	hash := sha256.Sum256([]byte("secret"))
	data := []string{"KeyJq7Zw", "ValXp3Rt", "FunHb9Mc", fmt.Sprintf("%x|%x|%x|%x", hash[:6], hash[8:14], hash[16:22], hash[24:30])}
	for name, recipients := range map[string]string{"encrypted": key.Recipient().String(), "control": ""} {
		t.Run(name, func(t *testing.T) {
			v := newBackupDir(t)
			m := begin(t, t.TempDir(), v.flags("--managed", "yes", "--backup-recipients", recipients)...)
			m.awaitInfo("loading", "0")
			m.leadAlone(1)
			m.must("SET early 1")
			if recipients != "" && len(v.objects("")) > 0 {
				t.Errorf("below the feature level, the store has %v", v.objects(""))
			}
			m.group("", "FEATURES g 2 none")
			m.awaitBackup()
			raw := testkit.DialRaw(t, m.addr())
			raw.Inline(`FUNCTION LOAD "#!lua name=l\nredis.register_function('FunHb9Mc', function() end)"`)
			raw.Expect("$1\r\nl\r\n")
			for _, line := range []string{"ACL SETUSER u on >secret", "SET KeyJq7Zw ValXp3Rt", "CONFIG SET backup-snapshot-interval 1s"} {
				m.must(line)
			}
			testkit.Eventually(t, "a snapshot has the data", func() bool { return len(v.objects(".rdb")) > 1 })
			for _, suffix := range []string{".rdb", ".zst"} {
				for _, word := range data {
					if found := regexp.MustCompile(word).Match(v.contents(suffix)); found != (recipients == "") {
						t.Errorf("%s in the %s objects: %t", word, suffix, found)
					}
				}
			}
		})
	}
}

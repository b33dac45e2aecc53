package backend

import (
	"testing"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/store"
)

func TestHashEventsNeedTheExpiryGraceOnlyIfFieldsExpire(t *testing.T) {
	data, err := store.New(1)
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	events := eventMask{keyevent: true}
	events.class[commands.Hash] = true
	for _, at := range []int64{0, 1000} {
		h, _ := data.DB(0).MakeHash([]byte("h"))
		h.SetWithExpiry([]byte("f"), []byte("v"), at)
		h.Done(true)
		var g expiryGrace
		if g.begin(&events, 2, data); g.active != (at != 0) {
			t.Errorf("expiry %d: active is %t", at, g.active)
		}
	}
}

func TestOnlyEventSubscribersShortenTheExpiryGrace(t *testing.T) {
	for name, want := range map[string]bool{"news": false, "__redis__:invalidate": false, "__keyevent@0__:expired": true, "__key*": true} {
		ends := time.Now().Add(time.Hour)
		g := expiryGrace{active: true, began: time.Now(), ends: ends}
		g.noteSubscriber([]byte(name))
		if got := g.ends.Before(ends); got != want {
			t.Errorf("%s: shortened is %t", name, got)
		}
	}
}

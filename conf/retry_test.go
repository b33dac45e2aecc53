package conf

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetrierRepeatsTheLatestWriteUntilThereIsSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Retrier
		var written []string
		freed := time.Now().Add(10 * retryPause)
		for _, text := range []string{"older", "newer"} {
			err := r.Do(t.Context(), func() error {
				if time.Now().Before(freed) {
					return fmt.Errorf("writing: %w", syscall.ENOSPC)
				}
				written = append(written, text)
				return nil
			})
			if !Unwritable(err) {
				t.Errorf("Do returned %v", err)
			}
		}
		time.Sleep(time.Hour)
		r.mu.Lock()
		defer r.mu.Unlock()
		if !slices.Equal(written, []string{"newer"}) {
			t.Errorf("written: %q", written)
		}
	})
}

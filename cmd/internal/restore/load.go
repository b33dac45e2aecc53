package restore

import (
	"context"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// Limits of one MSET. The server executes it in one step, during which its other clients wait.
const (
	maxMSETKeys  = 500
	maxMSETBytes = 32 << 10
)

// evictionCheck is how often the loader asks a server with an eviction policy whether it has evicted keys.
const evictionCheck = 50 * time.Millisecond

// loader sends the keys, and counts the outcomes.
type loader struct {
	*job
	pipe    pipeline[request]
	payload []byte
	strings struct { // the arguments of the next MSET
		request
		db   int
		wire []byte
	}

	restored, kept int64
	expired        int64 // keys that have expired since the snapshot was verified
	expiring       int64 // keys that were sent, and will expire
	failed         failures
	evictions      int64     // evicted_keys before the first key was sent
	checked        time.Time // when it was last compared
}

// request describes a request that restores keys.
type request struct {
	first string
	keys  int64
}

// failures counts the keys that the server refused, and keeps the first errors.
type failures struct {
	count int64
	first []string
}

func (f *failures) add(r request, reply string) {
	const shown = 3
	if f.count += r.keys; len(f.first) < shown {
		f.first = append(f.first, fmt.Sprintf("%.100q: %s", r.first, reply))
	}
}

func (f *failures) String() string {
	return fmt.Sprintf("the server refused %s (%s)", inKeys(f.count), strings.Join(f.first, "; "))
}

// load sends the live keys of the scope to the server.
func (j *job) load(ctx context.Context) (*loader, error) {
	info, err := j.link.info(ctx)
	if err != nil {
		return nil, err
	}
	l := &loader{job: j, evictions: info.Int("evicted_keys")}
	l.pipe = pipeline[request]{link: j.link, handle: l.count}
	if info["maxmemory_policy"] != "noeviction" {
		l.pipe.between = l.watchEvictions
	}
	if j.wanted.keys == 0 {
		l.kept = j.contents.live.keys
		return l, nil
	}
	j.changed = true
	_, err = j.source.read(ctx, "Restoring", func(k *check.Key) error { return l.send(ctx, k) })
	if err == nil {
		err = inOrder(ctx, l.sendStrings, l.pipe.drain)
	}
	if err != nil {
		return nil, fmt.Errorf("%w, after %d of %d keys", err, l.restored, j.wanted.keys)
	}
	return l, nil
}

func (l *loader) send(ctx context.Context, k *check.Key) (err error) {
	if k.Expires() || k.HasExpiringFields() {
		switch ends := k.Ends(); {
		case ends <= l.contents.at:
			return nil
		case ends <= l.server.now():
			l.expired++
			return nil
		}
		l.expiring++
	} else if text, ok := k.Text(); ok && l.access.mset {
		return l.addString(ctx, k, text)
	}
	if l.payload, err = k.AppendDumpFor(l.payload[:0], l.server.info); err != nil {
		return err
	}
	return l.pipe.add(ctx, k.DB, request{string(k.Name), 1}, func(b []byte) []byte { return appendRestore(b, k, l.payload, !l.KeepExisting) })
}

func appendRestore(b []byte, k *check.Key, payload []byte, replace bool) []byte {
	expire, options := int64(0), make([]string, 0, 2)
	if k.Expires() {
		expire, options = k.Expire, append(options, "ABSTTL")
	}
	if replace {
		options = append(options, "REPLACE")
	}
	b = resp.AppendBulkString(resp.AppendArray(b, 4+len(options)), "RESTORE")
	b = resp.AppendBulk(resp.AppendBulkInt(resp.AppendBulk(b, k.Name), expire), payload)
	for _, option := range options {
		b = resp.AppendBulkString(b, option)
	}
	return b
}

// addString adds a string without a time to live to the next MSET, which costs the proxy, the master and the
// replicas much less than a RESTORE for each key.
func (l *loader) addString(ctx context.Context, k *check.Key, text []byte) error {
	s := &l.strings
	if k.DB != s.db || s.keys == maxMSETKeys || len(s.wire)+len(k.Name)+len(text) > maxMSETBytes {
		if err := l.sendStrings(ctx); err != nil {
			return err
		}
	}
	if s.keys++; s.keys == 1 {
		s.db, s.first = k.DB, string(k.Name)
	}
	s.wire = resp.AppendBulk(resp.AppendBulk(s.wire, k.Name), text)
	return nil
}

func (l *loader) sendStrings(ctx context.Context) error {
	s := &l.strings
	if s.keys == 0 {
		return nil
	}
	err := l.pipe.add(ctx, s.db, s.request, func(b []byte) []byte {
		return append(resp.AppendBulkString(resp.AppendArray(b, 1+2*int(s.keys)), "MSET"), s.wire...)
	})
	s.keys, s.wire = 0, s.wire[:0]
	return err
}

// count notes the reply to a request. It returns an error if the server will refuse the other keys too.
func (l *loader) count(r request, v resp.Value) error {
	switch {
	case v.Kind != '-':
		l.restored += r.keys
	case isError(v, "BUSYKEY"):
		l.kept++
	case isError(v, "OOM command not allowed", "READONLY", "MISCONF", "NOAUTH"):
		return fmt.Errorf("the server refuses the key %.100q: %s", r.first, strings.TrimSuffix(v.Text, "."))
	default:
		l.failed.add(r, v.Text)
	}
	return nil
}

// watchEvictions stops the restore when the server begins to evict keys, since they may be outside the scope.
func (l *loader) watchEvictions(ctx context.Context) error {
	if time.Since(l.checked) < evictionCheck {
		return nil
	}
	return l.checkEvictions(ctx)
}

func (l *loader) checkEvictions(ctx context.Context) error {
	info, err := l.link.info(ctx, "stats")
	if err != nil {
		return err
	}
	now := info.Int("evicted_keys")
	if now > l.evictions {
		return fmt.Errorf("the server has evicted %s during the restore: raise maxmemory, or give it more memory", inKeys(now-l.evictions))
	}
	l.evictions, l.checked = now, time.Now() // a new master has a counter of its own
	return nil
}

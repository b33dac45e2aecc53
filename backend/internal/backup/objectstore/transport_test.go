package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/conf"
)

// pipes is a listener whose connections are in memory, so that a test can run on the clock of synctest.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p <- server
	return client, nil
}

// simulate runs a test against a handler, without sockets. A handler stalls by calling stall.
func simulate(t *testing.T, parameters string, handler http.HandlerFunc, test func(*testing.T, *s3)) {
	synctest.Test(t, func(t *testing.T) {
		listener, server := make(pipes), &http.Server{Handler: handler, BaseContext: func(net.Listener) context.Context { return t.Context() }}
		go server.Serve(listener)
		defer time.Sleep(time.Second) // the server lingers on a connection whose request it has not read
		defer server.Close()
		location, err := conf.ParseBackupURL("s3://bucket/p?endpoint=http://s3.invalid&region=r" + parameters)
		must(t, err)
		s, err := newS3(location, keyFile(t, "id", "secret"), &http.Transport{DialContext: listener.dial})
		must(t, err)
		test(t, s.(*s3))
	})
}

func stall(r *http.Request) { <-r.Context().Done() }

func objectHeader(w http.ResponseWriter, size int) {
	w.Header().Set("ETag", `"tag"`)
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Length", fmt.Sprint(size))
}

func send(w http.ResponseWriter, data []byte) {
	w.Write(data)
	w.(http.Flusher).Flush()
}

func TestEveryStallEndsTheOperation(t *testing.T) {
	data := noise(200 << 10)
	operations := map[string]func(context.Context, Store) error{
		"put": func(ctx context.Context, s Store) error {
			return s.Put(ctx, "a", bytes.NewReader(data), int64(len(data)))
		},
		"get":    func(ctx context.Context, s Store) error { _, err := get(ctx, s, "a"); return err },
		"list":   func(ctx context.Context, s Store) error { _, err := s.List(ctx, ""); return err },
		"delete": func(ctx context.Context, s Store) error { return s.Delete(ctx, "a", "b", "c") },
	}
	stalls := map[string]http.HandlerFunc{
		"at once":           func(_ http.ResponseWriter, r *http.Request) { stall(r) },
		"in the request":    func(_ http.ResponseWriter, r *http.Request) { io.CopyN(io.Discard, r.Body, 100<<10); stall(r) },
		"after the request": func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body); stall(r) },
		"in the reply": func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if objectHeader(w, 100); r.Method != http.MethodGet {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			send(w, []byte("<a>"))
			stall(r)
		},
	}
	for verb, operation := range operations {
		for where, handler := range stalls {
			t.Run(verb+" "+where, func(t *testing.T) {
				simulate(t, "", handler, func(t *testing.T, s *s3) {
					start := time.Now()
					timeout, requests := stallTimeout, time.Duration(1)
					switch verb {
					case "list":
						timeout = slowTimeout
					case "get": // the object, and then one that shows whether the service works
						if where != "in the reply" {
							requests = 2
						}
					case "delete": // together, and then the first alone
						requests = 2
					}
					wantError(t, operation(t.Context(), s), fmt.Sprint("no progress for ", timeout), "http://s3.invalid")
					if took := time.Since(start); took.Truncate(time.Second) != requests*timeout {
						t.Errorf("took %v", took)
					}
				})
			})
		}
	}
}

func TestSlowTransfersSucceed(t *testing.T) {
	const step = 64 << 10
	data := noise(10 * step)
	simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			for err := error(nil); err == nil; _, err = io.CopyN(io.Discard, r.Body, step) {
				time.Sleep(stallTimeout / 3)
			}
			objectHeader(w, 0)
			return
		}
		objectHeader(w, len(data))
		for chunk := range slices.Chunk(data, step) {
			time.Sleep(stallTimeout - time.Second)
			send(w, chunk)
		}
	}, func(t *testing.T, s *s3) {
		put(t, s, "a", data)
		reader, err := s.Get(t.Context(), "a")
		must(t, err)
		defer reader.Close()
		time.Sleep(time.Hour) // a slow reader is no stall either
		if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, data) {
			t.Errorf("got %d bytes, %v", len(got), err)
		}
	})
}

// The service refuses before it has read the body, which the next attempt must send from its start.
func TestRequestsAreRepeatedAFewTimes(t *testing.T) {
	data := noise(1 << 20)
	const attempts = 5
	for _, refusals := range []int{2, attempts} {
		requests := make(chan bool, attempts)
		simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
			if requests <- true; len(requests) <= refusals {
				refuse(w, http.StatusServiceUnavailable, "SlowDown")
			} else if got, _ := io.ReadAll(r.Body); bytes.Equal(got, data) {
				objectHeader(w, 0)
			}
		}, func(t *testing.T, s *s3) {
			start := time.Now()
			err := s.Put(t.Context(), "a", bytes.NewReader(data), int64(len(data)))
			if (err == nil) != (refusals < attempts) || time.Since(start) > 2*time.Second {
				t.Errorf("%d refusals: %v after %v", refusals, err, time.Since(start))
			}
		})
	}
}

func TestBrokenDownloadContinues(t *testing.T) {
	data := noise(1000)
	for name, c := range map[string]struct {
		later       int // bytes in each reply after the first
		ignoreRange bool
		replaced    bool
		want        string
	}{
		"in pieces":      {later: 300},
		"no progress":    {want: "unexpected EOF"},
		"from its start": {later: 1000, ignoreRange: true},
		"replaced":       {later: 300, replaced: true, want: "did not send the rest"},
	} {
		simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
			from, size := 0, 300
			if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil {
				size = c.later
			}
			if c.ignoreRange {
				from = 0
			}
			objectHeader(w, len(data)-from)
			if from > 0 {
				w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-999/1000", from))
			}
			if c.replaced {
				w.Header().Set("ETag", fmt.Sprint(from))
			}
			send(w, data[from:min(from+size, len(data))])
		}, func(t *testing.T, s *s3) {
			if c.want == "" {
				wantObject(t, s, "a", data)
			} else if _, err := get(t.Context(), s, "a"); !strings.Contains(fmt.Sprint(err), c.want) || errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestUnfinishedUploadsAreAborted(t *testing.T) {
	for _, fault := range []string{"cancel", "stall", "refusal"} {
		var mu sync.Mutex
		var aborted []string
		var cancel context.CancelFunc
		simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
			switch query := r.URL.Query(); {
			case r.Method == http.MethodPost:
				io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>own</UploadId></InitiateMultipartUploadResult>")
			case r.Method == http.MethodDelete:
				mu.Lock()
				defer mu.Unlock()
				aborted = append(aborted, query.Get("uploadId"))
				w.WriteHeader(http.StatusNoContent)
			case query.Get("partNumber") == "1":
				objectHeader(w, 0)
			case fault == "refusal":
				refuse(w, http.StatusForbidden, "AccessDenied")
			case fault == "cancel":
				cancel()
				fallthrough
			default:
				stall(r)
			}
		}, func(t *testing.T, s *s3) {
			var ctx context.Context
			ctx, cancel = context.WithCancel(t.Context())
			defer cancel()
			s.partSize = 2
			err := s.Put(ctx, "g/e/a", strings.NewReader("abc"), 3)
			mu.Lock()
			defer mu.Unlock()
			if err == nil || !slices.Equal(aborted, []string{"own"}) {
				t.Errorf("%s: %v; aborted %v", fault, err, aborted)
			}
		})
	}
}

func TestPathStyle(t *testing.T) {
	for parameters, want := range map[string]string{
		"": "s3.invalid/bucket/p/a", "&path-style=true": "s3.invalid/bucket/p/a", "&path-style=false": "bucket.s3.invalid/p/a",
	} {
		simulate(t, parameters, func(w http.ResponseWriter, r *http.Request) {
			objectHeader(w, len(r.Host+r.URL.Path))
			io.WriteString(w, r.Host+r.URL.Path)
		}, func(t *testing.T, s *s3) { wantObject(t, s, "a", []byte(want)) })
	}
}

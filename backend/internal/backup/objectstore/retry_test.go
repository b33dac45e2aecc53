package objectstore

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
)

// bucket is a service in memory. It ignores the delimiter, lists one object a page, and has ETags that say nothing.
type bucket struct {
	sync.Mutex
	objects map[string]string
	parts   map[string]string // nil without an upload
	counts  map[string]int    // of the requests, by kind
	locked  func(name string) bool
}

func newBucket(objects map[string]string) *bucket {
	return &bucket{objects: objects, counts: map[string]int{}}
}

func kindOf(r *http.Request) string {
	for _, kind := range []string{"list-type", "delete", "uploads", "partNumber"} {
		if r.URL.Query().Has(kind) {
			return kind
		}
	}
	return r.Method
}

func (b *bucket) count(kind string) int {
	b.Lock()
	defer b.Unlock()
	return b.counts[kind]
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	b.Lock()
	defer b.Unlock()
	kind, query, name := kindOf(r), r.URL.Query(), strings.TrimPrefix(r.URL.Path, "/bucket/p/")
	b.counts[kind]++
	w.Header().Set("ETag", `"tag"`)
	switch content, exists := b.objects[name]; {
	case kind == "list-type":
		b.list(w, max(query.Get("start-after"), query.Get("continuation-token")))
	case kind == "delete":
		b.deleteAll(w, body)
	case kind == "uploads":
		b.parts = map[string]string{}
		io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case kind == "partNumber":
		b.parts[query.Get(kind)] = string(body)
	case kind == http.MethodPost && b.parts != nil:
		b.objects[name], b.parts = b.parts["1"]+b.parts["2"], nil
		io.WriteString(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	case query.Has("uploadId"):
		refuse(w, http.StatusNotFound, "NoSuchUpload")
	case kind == http.MethodPut:
		b.objects[name] = string(body)
	case !exists:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	case kind == http.MethodGet:
		http.ServeContent(w, r, name, time.Now(), strings.NewReader(content))
	case b.locked(name):
		refuse(w, http.StatusForbidden, "AccessDenied")
	default:
		delete(b.objects, name)
		w.WriteHeader(http.StatusNoContent)
	}
}

func (b *bucket) list(w io.Writer, after string) {
	io.WriteString(w, "<ListBucketResult>")
	defer io.WriteString(w, "</ListBucketResult>")
	for _, name := range slices.Sorted(maps.Keys(b.objects)) {
		if key := "p/" + name; key > after {
			fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken><Contents><Key>%[1]s</Key></Contents>", key)
			return
		}
	}
}

func (b *bucket) deleteAll(w io.Writer, body []byte) {
	var request struct {
		Keys []string `xml:"Object>Key"`
	}
	xml.Unmarshal(body, &request)
	io.WriteString(w, "<DeleteResult>")
	defer io.WriteString(w, "</DeleteResult>")
	for _, key := range request.Keys {
		if name := strings.TrimPrefix(key, "p/"); b.locked(name) {
			fmt.Fprintf(w, "<Error><Key>%s</Key><Code>AccessDenied</Code></Error>", key)
		} else {
			delete(b.objects, name)
			fmt.Fprintf(w, "<Deleted><Key>%s</Key></Deleted>", key)
		}
	}
}

func refusing(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { refuse(w, status, code) }
}

var outages = map[string]http.HandlerFunc{
	"503": refusing(503, "SlowDown"), "429": refusing(429, "TooMany"), "500": refusing(500, "Oops"), "dropped": hangUp,
	"stalled": func(_ http.ResponseWriter, r *http.Request) { stall(r) },
	"cut": func(w http.ResponseWriter, _ *http.Request) {
		objectHeader(w, 100)
		w.WriteHeader(http.StatusBadGateway)
	},
}

// rationed fails for a time after each request that it serves.
func rationed(b *bucket, pause time.Duration, fail http.HandlerFunc) http.HandlerFunc {
	var next time.Time
	return func(w http.ResponseWriter, r *http.Request) {
		handler := fail
		if b.Lock(); !time.Now().Before(next) {
			handler, next = b.ServeHTTP, time.Now().Add(pause)
		}
		b.Unlock()
		handler(w, r)
	}
}

func TestACommandWaitsForAsLongAsItProgresses(t *testing.T) {
	for name, outage := range outages {
		b := newBucket(map[string]string{"a/1": "x", "a/2": "", "b": ""})
		simulate(t, "", rationed(b, 20*time.Second, outage), func(t *testing.T, s *s3) {
			var progress strings.Builder
			s.wait, s.progress = 30*time.Second, &progress
			wantNames(t, s, "", "a/1", "a/2", "b")
			wantObject(t, s, "a/1", []byte("x"))
			if got, err := s.Entries(t.Context(), ""); err != nil || !slices.Equal(got, []string{"a/", "b"}) {
				t.Errorf("%s: %q, %v", name, got, err)
			}
			if name != "stalled" && !strings.Contains(progress.String(), "Waiting for the store") {
				t.Errorf("%s: no progress line", name)
			}
			s.wait = 5 * time.Second
			if _, err := s.Get(t.Context(), "b"); err == nil || errors.Is(err, ErrUnreadable) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestACommandDoesNotWaitForAMistake(t *testing.T) {
	for _, endpoint := range []string{"http://" + freeport.Addr(t), serve(t, refusing(403, "InvalidAccessKeyId"))} {
		var progress strings.Builder
		s, err := OpenExisting("s3://bucket?endpoint="+endpoint, keyFile(t, "id", "secret"), &progress)
		must(t, err)
		if _, err := s.List(t.Context(), ""); err == nil || progress.Len() > 0 {
			t.Errorf("%v after %q", err, progress.String())
		}
	}
}

func TestASlowListingSucceeds(t *testing.T) {
	b := newBucket(map[string]string{"a": "", "b": ""})
	slow := func(w http.ResponseWriter, r *http.Request) { time.Sleep(2 * time.Minute); b.ServeHTTP(w, r) }
	simulate(t, "", slow, func(t *testing.T, s *s3) { wantNames(t, s, "", "a", "b") })
}

func TestAFailedPartIsRepeatedAlone(t *testing.T) {
	for name, outage := range outages {
		b := newBucket(map[string]string{})
		simulate(t, "", rationed(b, 15*time.Second, outage), func(t *testing.T, s *s3) {
			s.partSize = 2
			put(t, s, "a", []byte("abc"))
			if b.count("partNumber") != 2 || b.objects["a"] != "abc" {
				t.Errorf("%s: %v after %v", name, b.objects, b.counts)
			}
		})
	}
}

func TestARepeatedUploadFindsItsOwnObject(t *testing.T) {
	for last, partSize := range map[string]int64{http.MethodPut: 3, http.MethodPost: 2} {
		for status, code := range map[int]string{403: "AccessDenied", 404: "NoSuchUpload", 409: "Conflict", 412: "PreconditionFailed"} {
			b := newBucket(map[string]string{})
			simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
				if kindOf(r) == last && b.count(last) > 0 {
					refuse(w, status, code)
				} else if b.ServeHTTP(w, r); kindOf(r) == last {
					hangUp(w, r)
				}
			}, func(t *testing.T, s *s3) {
				s.partSize = partSize
				put(t, s, "a", []byte("abc"))
				wantError(t, s.Put(t.Context(), "a", strings.NewReader("abd"), 3), code)
			})
		}
	}
}

func TestUploadsAskForEncryption(t *testing.T) {
	for parameters, want := range map[string]string{"": "", "&sse=AES256": "AES256", "&sse=aws:kms": "aws:kms", "&sse=aws:kms&sse-kms-key-id=arn:a/b": "aws:kmsarn:a/b"} {
		b := newBucket(map[string]string{})
		simulate(t, parameters, func(w http.ResponseWriter, r *http.Request) {
			got := r.Header.Get("X-Amz-Server-Side-Encryption") + r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
			if begins := kindOf(r) == http.MethodPut || kindOf(r) == "uploads"; begins && got != want || !begins && got != "" {
				t.Errorf("%s: %s has %q", parameters, kindOf(r), got)
			}
			b.ServeHTTP(w, r)
		}, func(t *testing.T, s *s3) {
			s.partSize = 2
			put(t, s, "a", []byte("a"))
			put(t, s, "b", []byte("abc"))
		})
	}
	for parameters, want := range map[string]string{"sse=yes": "AES256 or aws:kms", "sse-kms-key-id=a": "needs sse=aws:kms", "kms-key=a": "sse-kms-key-id"} {
		_, err := Open("s3://bucket?"+parameters, "")
		wantError(t, err, want)
	}
}

func TestLockedObjectsCostFewRequests(t *testing.T) {
	for _, batches := range []bool{true, false} {
		b := newBucket(map[string]string{"a": "", "c": ""})
		b.locked = func(name string) bool { return name != "c" }
		for i := range 900 {
			b.objects[fmt.Sprint("d", i)] = ""
		}
		names := slices.Sorted(maps.Keys(b.objects))
		simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
			if kindOf(r) == "delete" && !batches {
				refuse(w, http.StatusForbidden, "AccessDenied")
			} else {
				b.ServeHTTP(w, r)
			}
		}, func(t *testing.T, s *s3) {
			wantError(t, s.Delete(t.Context(), names...), "deleting s3://bucket/p/a", "AccessDenied")
			if n := b.count(http.MethodDelete); n > maxRefusals+1 || len(b.objects) != len(names)-1 {
				t.Errorf("%d objects after %d requests", len(b.objects), n)
			}
		})
	}
}

func TestOnlySomeRefusalsConcernOneObject(t *testing.T) {
	for code, want := range map[string]bool{
		"InvalidObjectState": true, "AccessDenied": true, "KMS.DisabledException": true,
		"KMS.ThrottlingException": false, "ExpiredToken": false, "SignatureDoesNotMatch": false,
	} {
		simulate(t, "", refusing(http.StatusForbidden, code), func(t *testing.T, s *s3) {
			_, err := s.Get(t.Context(), "a")
			wantError(t, err, "p/a", code, "; ")
			if _, list := s.List(t.Context(), ""); errors.Is(err, ErrUnreadable) != want || errors.Is(list, ErrUnreadable) {
				t.Errorf("%v; %v", err, list)
			}
		})
	}
}

func TestAnObjectThatAlwaysFailsIsUnreadable(t *testing.T) {
	faults := maps.Clone(outages)
	faults["unknown refusal"] = refusing(400, "InvalidRequest")
	faults["no body"] = func(w http.ResponseWriter, _ *http.Request) { objectHeader(w, 100) }
	for name, fault := range faults {
		for _, p := range []patience{nodePatience, commandPatience} {
			b := newBucket(map[string]string{"once": "x"})
			var failed atomic.Bool
			simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
				if strings.HasSuffix(r.URL.Path, "always") || !failed.Swap(true) {
					fault(w, r)
				} else {
					b.ServeHTTP(w, r)
				}
			}, func(t *testing.T, s *s3) {
				s.patience = p
				wantObject(t, s, "once", []byte("x"))
				began, waitsLong := time.Now(), p == commandPatience && (name == "503" || name == "429")
				if _, err := get(t.Context(), s, "always"); !errors.Is(err, ErrUnreadable) || time.Since(began) > time.Minute != waitsLong {
					t.Errorf("%s: %v after %v", name, err, time.Since(began))
				}
			})
		}
	}
}

func TestARefusedRequestOfAnUploadIsRepeatedAloneAndNotForever(t *testing.T) {
	for code, status := range map[string]int{
		"IncompleteBody": 400, "BadDigest": 400, "XAmzContentSHA256Mismatch": 400, "InvalidPart": 400, "": 400, "ExpiredToken": 400,
		"RequestTimeTooSkewed": 403, "NoSuchUpload": 404, "ConditionalRequestConflict": 409, "Unknown": 530,
	} {
		kinds := []string{"partNumber", http.MethodPost}
		if status == 400 && remedies[code] == "" {
			kinds = append(kinds, "uploads", http.MethodPut)
		}
		for _, kind := range kinds {
			for _, failures := range []int32{2, 1000} {
				b := newBucket(map[string]string{})
				var attempts atomic.Int32
				simulate(t, "", func(w http.ResponseWriter, r *http.Request) {
					if kindOf(r) == kind && attempts.Add(1) <= failures {
						refuse(w, status, code)
					} else {
						b.ServeHTTP(w, r)
					}
				}, func(t *testing.T, s *s3) {
					if kind != http.MethodPut {
						s.partSize = 2
					}
					err := s.Put(t.Context(), "a", strings.NewReader("abc"), 3)
					if stored := err == nil && b.objects["a"] == "abc"; stored != (failures == 2) || attempts.Load() > 15 || b.count("partNumber") > 2 {
						t.Errorf("%d times %s for %s: %v after %d attempts and %v", failures, code, kind, err, attempts.Load(), b.counts)
					}
				})
			}
		}
	}
}

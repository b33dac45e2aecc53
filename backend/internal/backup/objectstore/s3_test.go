package objectstore

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
)

// These tests share one real server. Each has its own prefix.
func TestS3(t *testing.T) {
	testkit.Long(t)
	server := testkit.StartS3(t, "--region", "eu-test-1")
	for name, test := range map[string]func(*testing.T, *testkit.S3){
		"prefixes": prefixesAreSeparate, "parts": uploadsInParts, "pages": listsAndDeletesMany, "no batches": deletesWithoutBatches,
		"damage": detectsDamageInTransit, "errors": explainsErrors, "TLS": trustsPrivateAuthority, "environment": readsEnvironment,
		"rotation": followsRotatedKeys,
	} {
		t.Run(name, func(t *testing.T) { test(t, server) })
	}
}

// relay returns a handler that passes requests to the server, unless intercept has answered them.
func relay(server *testkit.S3, intercept func(http.ResponseWriter, *http.Request) (answered bool)) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.Addr})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept == nil || !intercept(w, r) {
			proxy.ServeHTTP(w, r)
		}
	})
}

func serve(t *testing.T, handler http.Handler) (url string) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func prefixesAreSeparate(t *testing.T, server *testkit.S3) {
	put(t, open(t, server.URL("ab"), server.Credentials), "1", nil)
	put(t, open(t, server.URL("/a/"), server.Credentials), "2", nil)
	wantNames(t, open(t, server.URL("a"), server.Credentials), "", "2")
}

func uploadsInParts(t *testing.T, server *testkit.S3) {
	s := open(t, server.URL("parts"), server.Credentials).(*s3)
	s.partSize = 5 << 20 // the least that S3 accepts
	data := noise(int(s.partSize) + 1)
	put(t, s, "g/whole", data)
	wantObject(t, s, "g/whole", data)
}

func listsAndDeletesMany(t *testing.T, server *testkit.S3) {
	var deletions atomic.Int32
	s := open(t, "s3://backups/many?endpoint="+serve(t, relay(server, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet {
			deletions.Add(1)
		}
		return false
	})), server.Credentials)
	var names []string
	must(t, os.Mkdir(filepath.Join(server.Dir, "many"), 0o700))
	for i := range deleteBatch + 2 {
		names = append(names, fmt.Sprintf("%04d", i))
		must(t, os.WriteFile(filepath.Join(server.Dir, "many", names[i]), nil, 0o600))
	}
	wantNames(t, s, "", names...)
	must(t, s.Delete(t.Context(), names...))
	wantNames(t, s, "")
	if deletions.Load() != 2 {
		t.Errorf("%d requests, want 2 batches", deletions.Load())
	}
}

func deletesWithoutBatches(t *testing.T, server *testkit.S3) {
	s := open(t, "s3://backups/single?endpoint="+serve(t, relay(server, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("delete"):
			refuse(w, http.StatusNotImplemented, "NotImplemented")
		case r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, "missing"):
			refuse(w, http.StatusNotFound, "NoSuchKey")
		case r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, "locked"):
			refuse(w, http.StatusForbidden, "AccessDenied")
		default:
			return false
		}
		return true
	})), server.Credentials)
	for _, name := range []string{"1", "2", "locked", "z"} {
		put(t, s, name, nil)
	}
	wantError(t, s.Delete(t.Context(), "1", "missing", "2", "locked", "z"), "deleting s3://backups/single/locked", "AccessDenied")
	wantNames(t, s, "", "locked")
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>No.\nReally.</Message></Error>", code)
}

func hangUp(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	panic(http.ErrAbortHandler)
}

func detectsDamageInTransit(t *testing.T, server *testkit.S3) {
	s := open(t, "s3://backups/damage?endpoint="+serve(t, relay(server, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			r.Body = io.NopCloser(strings.NewReader("abd"))
		}
		return false
	})), server.Credentials)
	wantError(t, s.Put(t.Context(), "a", strings.NewReader("abc"), 3), "Digest")
	wantNames(t, s, "")
}

func explainsErrors(t *testing.T, server *testkit.S3) {
	at := "s3://backups?region=eu-test-1&endpoint="
	replying := func(status int, code string) string {
		return at + serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { refuse(w, status, code) }))
	}
	elsewhere := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") }))
	for want, c := range map[string]struct{ url, credentials string }{
		"create the bucket":            {"s3://other?endpoint=http://" + server.Addr, server.Credentials},
		"does not know the access key": {server.URL(""), keyFile(t, "other", server.SecretKey)},
		"the secret key is wrong":      {server.URL(""), keyFile(t, server.AccessKey, "hush")},
		"has no AWS_ACCESS_KEY_ID":     {server.URL(""), ""},
		"reading the credentials":      {server.URL(""), filepath.Join(t.TempDir(), "missing")},
		"closed the connection":        {at + serve(t, http.HandlerFunc(hangUp)), server.Credentials},
		"region=":                      {server.URL("") + "&region=us-east-1", server.Credentials},
		"connection refused; check":    {"s3://backups?endpoint=http://" + freeport.Addr(t), server.Credentials},
		"does not use TLS":             {at + strings.TrimPrefix(elsewhere, "http://"), server.Credentials},
		"the keys need s3:ListBucket":  {replying(http.StatusForbidden, "AccessDenied"), server.Credentials},
		"the clocks of this machine":   {replying(http.StatusForbidden, "RequestTimeTooSkewed"), server.Credentials},
		"the store is full":            {replying(http.StatusInsufficientStorage, "NoSpace"), server.Credentials},
		"redirects are not followed":   {at + serve(t, http.RedirectHandler(elsewhere, http.StatusTemporaryRedirect)), server.Credentials},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := open(t, c.url, c.credentials)
			s.(*s3).wait = 0
			_, get := s.Get(t.Context(), "a")
			_, list := s.List(t.Context(), "")
			for _, err := range []error{get, list, s.Put(t.Context(), "a", strings.NewReader("x"), 1), s.Delete(t.Context(), "a", "b")} {
				wantError(t, err, want, " s3://", "://127.0.0.1:")
				if errors.Is(err, fs.ErrNotExist) || strings.Contains(fmt.Sprint(err), "hush") {
					t.Errorf("%v reports a missing object, or shows a key", err)
				}
			}
		})
	}
}

func TestWebServerIsNoStore(t *testing.T) {
	page := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html><br></html>") }))
	s := open(t, "s3://backups?region=a&endpoint="+page, keyFile(t, "id", "secret"))
	_, err := s.List(t.Context(), "")
	wantError(t, err, "not its console")
	wantError(t, s.Put(t.Context(), "a", bytes.NewReader(nil), 0), "not its console")
}

func trustsPrivateAuthority(t *testing.T, server *testkit.S3) {
	front := httptest.NewUnstartedServer(relay(server, nil))
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	front.StartTLS()
	defer front.Close()
	url := "s3://backups/tls?endpoint=" + front.Listener.Addr().String()
	_, err := open(t, url, server.Credentials).List(t.Context(), "")
	wantError(t, err, "unknown authority", "ca-file=")

	ca := file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})))
	put(t, open(t, url+"&ca-file="+ca, server.Credentials), "a", noise(10))
	_, err = open(t, strings.Replace(url, "127.0.0.1", "localhost", 1)+"&ca-file="+ca, server.Credentials).List(t.Context(), "")
	wantError(t, err, "a name that its certificate has")
	public, private, _ := ed25519.GenerateKey(nil)
	other, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	must(t, err)
	renewed := file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other})))
	running := open(t, url+"&ca-file="+renewed, server.Credentials).(*s3)
	wantError(t, running.Stat(t.Context(), "a"), "unknown authority")
	must(t, errors.Join(os.Remove(renewed), os.Symlink(ca, renewed)))
	running.answered.Store(true) // before the service's certificate changed
	must(t, running.Stat(t.Context(), "a"))

	t.Setenv("AWS_CA_BUNDLE", ca)
	wantObject(t, open(t, url, server.Credentials), "a", noise(10))
	_, err = Open(url+"&ca-file="+server.Credentials, "")
	wantError(t, err, "has no certificate")
}

func readsEnvironment(t *testing.T, server *testkit.S3) {
	t.Setenv(accessKeyName, server.AccessKey)
	t.Setenv(secretKeyName, server.SecretKey+"\n")
	t.Setenv("AWS_ENDPOINT_URL", "http://"+server.Addr+"/")
	t.Setenv("AWS_REGION", "eu-test-1")
	s := open(t, "s3://backups/environment", "").(*s3)
	if s.Endpoint != "http://"+server.Addr || s.Region != "eu-test-1" {
		t.Fatalf("got %+v", s.BackupLocation)
	}
	put(t, s, "a", nil)

	t.Setenv("AWS_ENDPOINT_URL", "ftp://127.0.0.1")
	t.Setenv("AWS_REGION", "wrong")
	wantNames(t, open(t, server.URL("environment")+"&region=eu-test-1", ""), "", "a")
	_, err := Open("s3://backups", "")
	wantError(t, err, "AWS_ENDPOINT_URL: an endpoint is")
}

func followsRotatedKeys(t *testing.T, server *testkit.S3) {
	keys := keyFile(t, server.AccessKey, "old")
	s := open(t, server.URL("rotation"), keys)
	_, err := s.List(t.Context(), "")
	wantError(t, err, "SignatureDoesNotMatch")
	must(t, os.Rename(keyFile(t, server.AccessKey, server.SecretKey), keys))
	wantNames(t, s, "")
}

func file(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func keyFile(t *testing.T, access, secret string) string {
	return file(t, accessKeyName+"="+access+"\n"+secretKeyName+"="+secret)
}

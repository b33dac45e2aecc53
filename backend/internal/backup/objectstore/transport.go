package objectstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

const (
	// stallTimeout is how long a request may go without progress. Its total time has no limit.
	stallTimeout = 10 * time.Second
	// slowTimeout replaces it for a page of a listing, and for the completion of an upload in parts. Some services are
	// silent while they read a whole directory, or copy the parts.
	slowTimeout = 3 * time.Minute
	// After the last byte of a request has left, buffers and proxies may still hold much of it. The reply may take
	// one more stallTimeout for this many bytes.
	bytesPerStall = 2 << 20
	// unsentLimit bounds what the kernel accepts ahead of the network. Without it, a write to a slow link blocks
	// until megabytes have drained, which looks like a stall.
	unsentLimit = 128 << 10
)

var errStalled = errors.New("no progress")

// transport sends requests, and ends those that stall.
type transport struct {
	network  atomic.Pointer[http.Transport]
	caFile   string
	answered *atomic.Bool // is set by a reply
}

func newNetwork(caFile string) (*http.Transport, error) {
	roots, err := authorities(caFile)
	if err != nil {
		return nil, err
	}
	// A connection attempt outlives a canceled request, so it has limits of its own.
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: stallTimeout, Control: limitUnsent}).DialContext,
		TLSHandshakeTimeout: stallTimeout,
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		MaxIdleConnsPerHost: 32,               // as many as a restore uses at a time
		IdleConnTimeout:     15 * time.Second, // Amazon closes a connection after about 20 idle seconds
		DisableCompression:  true,
	}, nil
}

// authorities returns the certificates of ca-file. Without that parameter it returns those of the system, or nil which
// stands for them. AWS_CA_BUNDLE only adds to these, because it may be set for other programs.
func authorities(file string) (pool *x509.CertPool, err error) {
	setting := "ca-file"
	if file == "" {
		setting = "AWS_CA_BUNDLE"
		if file = variable(setting); file == "" {
			return nil, nil
		}
		pool, _ = x509.SystemCertPool() // nil if the system has none
	}
	pem, err := conf.ReadText(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %v", setting, err)
	}
	if pool = cmp.Or(pool, x509.NewCertPool()); !pool.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("%s: %s has no certificate in PEM format", setting, file)
	}
	return pool, nil
}

func limitUnsent(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentLimit) // some sandboxes lack it
	})
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	w := newWatchdog(request, cancel)
	if request = request.Clone(ctx); request.Body != nil {
		request.Body = &requestBody{ReadCloser: request.Body, watchdog: w, size: request.ContentLength}
	}
	response, err := t.network.Load().RoundTrip(request)
	w.replied()
	if is[*tls.CertificateVerificationError](err) { // the file may have been renewed, which the next attempt shows
		if renewed, err := newNetwork(t.caFile); err == nil {
			t.network.Swap(renewed).CloseIdleConnections()
		}
	}
	if err != nil {
		defer cancel(nil)
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	t.answered.Store(true)
	response.Body = &responseBody{response.Body, w, cancel}
	return response, nil
}

// watchdog ends a request that has waited too long for the service.
type watchdog struct {
	timer   *time.Timer
	timeout time.Duration

	mu       sync.Mutex // held while the body of the request is read
	hasReply bool
}

func newWatchdog(request *http.Request, cancel context.CancelCauseFunc) *watchdog {
	timeout := stallTimeout
	if query := request.URL.Query(); query.Has("list-type") || query.Has("uploadId") && request.Method == http.MethodPost {
		timeout = slowTimeout
	}
	stalled := func() { cancel(fmt.Errorf("%w for %v", errStalled, timeout)) }
	return &watchdog{timer: time.AfterFunc(timeout, stalled), timeout: timeout}
}

// replied ends the reading of the request's body. After an early reply net/http would go on reading it, while the
// client rewinds it for another attempt or the caller of Put reuses it.
func (w *watchdog) replied() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasReply = true
	w.timer.Stop()
}

// requestBody counts each read as progress, because net/http reads more when it has sent the previous bytes.
type requestBody struct {
	io.ReadCloser
	*watchdog
	size, sent int64
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.sent == b.size:
		return 0, io.EOF
	case b.hasReply:
		return 0, http.ErrBodyReadAfterClose
	}
	b.timer.Stop()
	n, err := b.ReadCloser.Read(p)
	wait := b.timeout
	if b.sent += int64(n); b.sent == b.size {
		wait += stallTimeout * time.Duration(b.size/bytesPerStall)
	}
	b.timer.Reset(wait)
	return n, err
}

// responseBody runs the timer only during a read, so that a slow reader does not look like a stalled service.
type responseBody struct {
	io.ReadCloser
	*watchdog
	cancel context.CancelCauseFunc
}

func (b *responseBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

func (b *responseBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.timeout)
	defer b.timer.Stop()
	return b.ReadCloser.Read(p)
}

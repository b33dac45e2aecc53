package objectstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
)

const (
	checkEndpoint  = "check the endpoint in the URL, and that the service is up and reachable from here"
	checkAccessKey = "this endpoint does not know the access key: check the credentials and the endpoint"
	checkRegion    = "set region= in the URL to the region of the bucket"
	makeRoom       = "the store is full: make room, or shorten backup-retention"
	renewToken     = "the session token is wrong or has expired: renew the credentials"
)

var errNotS3 = errors.New("the reply is not that of an S3 service; check that the endpoint is its API, not its console")

func missing(err error) bool { return minio.ToErrorResponse(err).Code == minio.NoSuchKey }

// withheld reports whether the service refuses an object on purpose.
func withheld(err error) bool {
	r := minio.ToErrorResponse(err)
	keyRefused := strings.HasPrefix(r.Code, "KMS.") && r.StatusCode/100 == 4 && !throttled(err)
	return keyRefused || r.Code == "InvalidObjectState" || r.Code == "AccessDenied" || r.Code == "Forbidden"
}

// remedies says what to do about the error codes of S3.
var remedies = map[string]string{
	"NoSuchBucket":                       "create the bucket, or correct its name or the endpoint in the URL",
	"AccessDenied":                       "the keys need s3:ListBucket and s3:GetObject, and to write a backup also s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload; a policy may also demand sse= in the URL, or lock objects",
	"InvalidObjectState":                 "it is in cold storage: restore it with the service's tools, and exempt the backup from that lifecycle rule",
	"InvalidAccessKeyId":                 checkAccessKey,
	"XAdminUserNotFound":                 checkAccessKey,
	"SignatureDoesNotMatch":              "the secret key is wrong, or a proxy changes the requests: check the credentials",
	"RequestTimeTooSkewed":               "the clocks of this machine and the service differ too much: correct the wrong one",
	"ExpiredToken":                       renewToken,
	"InvalidToken":                       renewToken,
	"AuthorizationHeaderMalformed":       checkRegion,
	"InvalidRegion":                      checkRegion,
	"IllegalLocationConstraintException": checkRegion,
	"PermanentRedirect":                  checkRegion,
	"QuotaExceeded":                      makeRoom,
	"XMinioStorageFull":                  makeRoom,
	"XMinioAdminBucketQuotaExceeded":     makeRoom,
}

// explain turns the error of an operation into one line that names the object, the endpoint and the remedy. It
// wraps fs.ErrNotExist only if the object is missing, not if the bucket or a file of keys is.
func (s *s3) explain(ctx context.Context, verb, name string, err error) error {
	if err == nil {
		return nil
	}
	cause := cmp.Or(context.Cause(ctx), explainFailure(err))
	return fmt.Errorf("%s s3://%s/%s%s at %s: %w", verb, s.Bucket, s.Prefix, name, s.Endpoint, cause)
}

// explainRefusal explains a reply of the service.
func explainRefusal(r minio.ErrorResponse) error {
	if r.Code == minio.NoSuchKey {
		return fs.ErrNotExist
	}
	text := cmp.Or(r.Code, http.StatusText(r.StatusCode))
	if message := strings.TrimSuffix(r.Message, "."); message != "" && message != text && !strings.HasPrefix(message, "<") {
		text += ": " + message
	}
	text = fmt.Sprintf("%.300s", oneLine(text))
	switch remedy := remedies[r.Code]; {
	case remedy == checkRegion && r.Region != "":
		return fmt.Errorf("%s; set region=%.32s in the URL", text, r.Region)
	case remedy != "":
		return fmt.Errorf("%s; %s", text, remedy)
	case r.StatusCode == http.StatusInsufficientStorage:
		return fmt.Errorf("%s; %s", text, makeRoom)
	case strings.HasPrefix(r.Code, "KMS."):
		return fmt.Errorf("%s; enable the KMS key, and allow these credentials to use it", text)
	case r.StatusCode/100 == 3:
		return fmt.Errorf("%s; redirects are not followed: check the endpoint and the region in the URL", text)
	}
	return errors.New(text)
}

// explainFailure explains any error. It does not wrap io.ErrUnexpectedEOF, which to a decoder means a short object.
func explainFailure(err error) error {
	if refusal, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return explainRefusal(refusal)
	}
	if request, ok := err.(*url.Error); ok {
		err = request.Err
		switch {
		case is[x509.HostnameError](err):
			return fmt.Errorf("%v; give the endpoint by a name that its certificate has", err)
		case is[x509.CertificateInvalidError](err):
			return fmt.Errorf("%v; check the service's certificate, and the clock of this machine", err)
		case is[*tls.CertificateVerificationError](err):
			return fmt.Errorf("%v; for a private authority, add ca-file=/path/to/ca.pem to the URL, or set SSL_CERT_FILE", err)
		case errors.Is(err, http.ErrSchemeMismatch):
			return errors.New("the service does not use TLS; write endpoint=http://… in the URL")
		case hungUp(err):
			return errors.New("the service closed the connection; check that it is up, and whether the endpoint needs https://")
		case is[*net.DNSError](err):
			return fmt.Errorf("%v; check the endpoint and path-style in the URL", err)
		case is[*net.OpError](err):
			return fmt.Errorf("%w; %s", err, checkEndpoint)
		}
		return fmt.Errorf("%v; %s", err, checkEndpoint)
	}
	if is[xml.UnmarshalError](err) || is[*xml.SyntaxError](err) {
		return errNotS3
	}
	return errors.New(oneLine(err.Error()))
}

// hungUp recognizes the library's text for io.EOF.
func hungUp(err error) bool {
	return strings.Contains(err.Error(), "Connection closed by foreign host")
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

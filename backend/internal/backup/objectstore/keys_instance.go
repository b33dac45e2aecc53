package objectstore

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// roleTimeout bounds each request for the keys of a role. The S3 client does not cancel those.
const roleTimeout = 5 * time.Second

// instanceRole obtains the temporary keys of a web identity, a container or the machine, whichever the environment
// describes, and renews them before they expire.
type instanceRole struct{ credentials.IAM }

func newInstanceRole() *instanceRole {
	return &instanceRole{credentials.IAM{Endpoint: roleEndpoint(), Client: &http.Client{
		Timeout:       roleTimeout,
		Transport:     &http.Transport{Proxy: proxyForTLS, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}}
}

// roleEndpoint returns the address that the environment gives to the service in use, or "" for its standard address.
func roleEndpoint() string {
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return variable("AWS_ENDPOINT_URL_STS")
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return ""
	}
	return strings.TrimRight(variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
}

// proxyForTLS keeps the requests to metadata services, which are local and unencrypted, away from HTTP_PROXY.
func proxyForTLS(request *http.Request) (*url.URL, error) {
	if request.URL.Scheme != "https" {
		return nil, nil
	}
	return http.ProxyFromEnvironment(request)
}

// RetrieveWithCredContext implements credentials.Provider.
func (r *instanceRole) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := r.IAM.RetrieveWithCredContext(cc)
	if err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
		err = errors.New("the reply has no keys")
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf(`the credentials are "instance", but no role was obtained: %v; give this machine or pod a role, or use a file of keys`, err)
	}
	return keys, nil
}

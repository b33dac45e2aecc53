package objectstore

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

func TestKeyFilesAsPeopleWriteThem(t *testing.T) {
	for _, text := range []string{
		"AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b+c=\nAWS_SESSION_TOKEN=token",
		"# keys\nexport AWS_ACCESS_KEY_ID=\"id\" # ours\n\nexport AWS_SECRET_ACCESS_KEY='a/b+c='\n  AWS_SESSION_TOKEN=token \n#AWS_SESSION_TOKEN=old\n",
		"[default]\naws_access_key_id = id\naws_secret_access_key = a/b+c= ; ours\naws_session_token = token\n[other]\naws_access_key_id = other\n",
		"[other]\naws_access_key_id = other\n[default]\nregion = x\naws_access_key_id=id\naws_secret_access_key=a/b+c=\naws_session_token=token\n",
		"[profile only]\naws_access_key_id = id\naws_secret_access_key = a/b+c=\naws_session_token = token\n",
	} {
		for _, form := range []string{text, "\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n")} {
			wantKeys(t, file(t, form))
		}
	}
}

func wantKeys(t *testing.T, setting string) {
	t.Helper()
	keys, err := keysFrom(setting).GetWithContext(nil)
	if err != nil || keys.AccessKeyID != "id" || keys.SecretAccessKey != "a/b+c=" || keys.SessionToken != "token" {
		text, _ := os.ReadFile(setting)
		t.Errorf("%s %q: got %+v, %v", setting, text, keys, err)
	}
}

func TestOtherSourcesOfKeys(t *testing.T) {
	const profiles = "[default]\naws_access_key_id=other\n[ours]\naws_access_key_id=id\naws_secret_access_key=a/b+c=\naws_session_token=token"
	t.Setenv("AWS_PROFILE", "ours")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file(t, profiles))
	wantKeys(t, "")

	reader, writer, err := os.Pipe()
	must(t, err)
	defer reader.Close()
	io.WriteString(writer, profiles)
	writer.Close()
	piped := keysFrom(fmt.Sprintf("/dev/fd/%d", reader.Fd()))
	for range 2 {
		_, err := piped.GetWithContext(nil)
		must(t, err)
	}

	secret := t.TempDir()
	t.Setenv("AWS_PROFILE", "")
	for name, value := range map[string]string{accessKeyName: "\ufeffid", secretKeyName: "a/b+c=\r\n", sessionTokenName: "token\n"} {
		must(t, os.WriteFile(filepath.Join(secret, name), []byte(value), 0o600))
		t.Setenv(name, value)
	}
	wantKeys(t, secret)
	wantKeys(t, "")
}

func TestIncompleteKeysAreNamedButNotShown(t *testing.T) {
	for setting, want := range map[string]string{
		file(t, ""):                           "has no AWS_ACCESS_KEY_ID",
		file(t, "id:hush"):                    "has no AWS_ACCESS_KEY_ID",
		file(t, "AWS_ACCESS_KEY_ID=id\nhush"): "has no AWS_SECRET_ACCESS_KEY",
		file(t, "[a]\nhush=1\n[b]\nhush=2"):   "under [default]",
		t.TempDir():                           "it needs the files",
	} {
		_, err := keysFrom(setting).GetWithContext(nil)
		if wantError(t, err, want); strings.Contains(fmt.Sprint(err), "hush") {
			t.Errorf("%v shows a key", err)
		}
	}
}

func TestKeysAreNoSetting(t *testing.T) {
	for _, setting := range []string{"id:hush", "AWS_SECRET_ACCESS_KEY=hush", "AKIA" + strings.Repeat("HUSH", 4), strings.Repeat("hush/", 8)} {
		_, err := Open("s3://bucket?endpoint=http://127.0.0.1", setting)
		if wantError(t, err, "not the keys themselves"); strings.Contains(fmt.Sprint(err), setting) {
			t.Errorf("%v shows a key", err)
		}
	}
}

// roleService imitates the services that hand out the keys of a role, and counts its requests.
func roleService(t *testing.T, requests *atomic.Int32) (url string) {
	const expires = "2199-01-01T00:00:00Z"
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch r.URL.Path {
		case "/latest/api/token", "/latest/meta-data/iam/security-credentials/":
			io.WriteString(w, "role")
		case "/latest/meta-data/iam/security-credentials/role", "/container":
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"role","SecretAccessKey":"s","Token":"token","Expiration":%q}`, expires)
		case "/":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
				<Credentials><AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>token</SessionToken>
				<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
		default:
			http.NotFound(w, r)
		}
	}))
}

// In each case the environment names a service on loopback, which is then the only one that the client can ask.
func TestOnlyInstanceAsksForARole(t *testing.T) {
	var requests atomic.Int32
	service := roleService(t, &requests)
	url := "s3://bucket?region=r&endpoint=" + serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=role/") || r.Header.Get("X-Amz-Security-Token") != "token" {
			t.Errorf("a request without the keys of the role: %v", r.Header)
		}
		objectHeader(w, 0)
	}))
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", service+"/")
	t.Setenv("AWS_ENDPOINT_URL_STS", service)
	for name, variables := range map[string]map[string]string{
		"machine":      nil,
		"container":    {"AWS_CONTAINER_CREDENTIALS_FULL_URI": service + "/container"},
		"web identity": {"AWS_WEB_IDENTITY_TOKEN_FILE": file(t, "jwt"), "AWS_ROLE_ARN": "arn"},
	} {
		t.Run(name, func(t *testing.T) {
			for name, value := range variables {
				t.Setenv(name, value)
			}
			requests.Store(0)
			for _, setting := range []string{"", file(t, ""), t.TempDir()} {
				if err := open(t, url, setting).Delete(t.Context(), "a"); err == nil || requests.Load() > 0 {
					t.Fatalf("%q: %v, after %d requests for a role", setting, err, requests.Load())
				}
			}
			s := open(t, url, "instance")
			put(t, s, "a", nil)
			requests.Store(0)
			if put(t, s, "b", nil); requests.Load() > 0 {
				t.Error("the keys were not kept")
			}
		})
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", service+"/no-role")
	wantError(t, open(t, url, "instance").Delete(t.Context(), "a"), "no role was obtained: 404")
}

package netio

import (
	"bytes"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Common layouts of certificate and key files, all of which OpenSSL accepts.
func TestCertificateFilesInEveryForm(t *testing.T) {
	files := certificates(t)
	read := func(name string) []byte {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	cert, key, ca := read(files.CertFile), read(files.KeyFile), read(files.CACertFile)
	as := func(kind string, text []byte, more ...byte) []byte {
		block, _ := pem.Decode(text)
		return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: append(block.Bytes, more...)})
	}
	parameters := pem.EncodeToMemory(&pem.Block{Type: "EC PARAMETERS", Bytes: []byte{6, 8, 42, 134, 72, 206, 61, 3, 1, 7}})
	dir := t.TempDir()
	for name, both := range map[string][2][]byte{
		"separate files":                     {cert, key},
		"one file":                           {append(cert, key...), append(cert, key...)},
		"the key before the certificate":     {append(key, cert...), append(key, cert...)},
		"the chain":                          {append(cert, ca...), key},
		"parameters before the key":          {cert, append(parameters, key...)},
		"text around the blocks":             {append([]byte("Certificate:\n    Data:\n"), cert...), append([]byte("Bag Attributes\n"), key...)},
		"lines of Windows":                   {bytes.ReplaceAll(cert, []byte("\n"), []byte("\r\n")), bytes.ReplaceAll(key, []byte("\n"), []byte("\r\n"))},
		"an older name":                      {as("X509 CERTIFICATE", cert), key},
		"a trusted one, with data behind it": {as("TRUSTED CERTIFICATE", cert, 48, 0), key},
	} {
		files.CertFile, files.KeyFile = filepath.Join(dir, "cert"), filepath.Join(dir, "key")
		for i, file := range []string{files.CertFile, files.KeyFile} {
			if err := os.WriteFile(file, both[i], 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := ServerTLS(&files); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A CA directory may contain links to directories (as in a Kubernetes secret volume), dangling links and
// unrelated files.
func TestDirectoryOfAuthorities(t *testing.T) {
	files := certificates(t)
	dir, other := t.TempDir(), t.TempDir()
	for link, target := range map[string]string{"..data": other, "gone.pem": "/nowhere.pem", "key": files.KeyFile} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	ca := files.CACertFile
	files.CACertFile, files.CACertDir = "", dir
	if _, err := ServerTLS(&files); err == nil || !strings.Contains(err.Error(), "no certificate in "+dir) {
		t.Error(err)
	}
	if err := os.Symlink(ca, filepath.Join(dir, "ca.crt")); err != nil {
		t.Fatal(err)
	}
	if _, err := ServerTLS(&files); err != nil {
		t.Error(err)
	}
}

func TestWhatIsMissingInACertificateFileIsSaid(t *testing.T) {
	files := certificates(t)
	encrypted := filepath.Join(t.TempDir(), "encrypted.key")
	if err := os.WriteFile(encrypted, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{0}}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ cert, key, want string }{
		{files.CertFile, encrypted, "encrypted.key: the key is encrypted: set tls-key-file-pass"},
		{files.CertFile, files.CertFile, files.CertFile + ": no PEM-encoded private key"},
		{files.KeyFile, files.KeyFile, files.KeyFile + " has no certificate"},
		{files.CACertFile, files.KeyFile, files.CACertFile + " with the key in " + files.KeyFile},
	} {
		bad := files
		bad.CertFile, bad.KeyFile = c.cert, c.key
		if _, err := ServerTLS(&bad); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}

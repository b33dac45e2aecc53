package testkit

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"holdfast/backend/netio/freeport"
)

// S3 is a real S3 server on loopback, which checks signatures. It has one bucket, and ends with its test.
type S3 struct {
	Addr        string // host:port; the server speaks plain HTTP
	Credentials string // a file with the keys, for backup-credentials
	AccessKey   string
	SecretKey   string
	Dir         string // the bucket's directory, in which each object is a file
}

const s3Bucket = "backups"

// StartS3 starts versitygw with the given global options, and waits until it listens. If the program is missing,
// it skips or fails the test as Require does for the feature "s3".
func StartS3(t testing.TB, options ...string) *S3 {
	t.Helper()
	program, dir := RequireProgram(t, "versitygw"), t.TempDir()
	s := &S3{
		Addr: freeport.Addr(t), AccessKey: "test-access", SecretKey: "test/secret+key",
		Credentials: filepath.Join(dir, "credentials"), Dir: filepath.Join(dir, "buckets", s3Bucket),
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	keys := "[default]\naws_access_key_id = " + s.AccessKey + "\naws_secret_access_key = " + s.SecretKey + "\n"
	if err := os.WriteFile(s.Credentials, []byte(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "--quiet", "--port", s.Addr)
	cmd.Args = append(append(cmd.Args, options...), "posix", filepath.Dir(s.Dir))
	cmd.Env = []string{"ROOT_ACCESS_KEY=" + s.AccessKey, "ROOT_SECRET_KEY=" + s.SecretKey}
	cmd.Stderr = t.Output()
	s.await(t, runUntilCleanup(t, cmd))
	return s
}

// URL returns the backup-url of a prefix in the bucket.
func (s *S3) URL(prefix string) string {
	return "s3://" + s3Bucket + "/" + prefix + "?endpoint=http://" + s.Addr
}

func (s *S3) await(t testing.TB, exited <-chan struct{}) {
	t.Helper()
	Within(t, Timeout, "versitygw listens", func() error {
		select {
		case <-exited:
			t.Fatal("versitygw has exited")
		default:
		}
		conn, err := net.Dial("tcp", s.Addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// runUntilCleanup starts a process that is killed when the test ends or the test binary dies. The channel is
// closed when the process has exited.
func runUntilCleanup(t testing.TB, cmd *exec.Cmd) <-chan struct{} {
	t.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		runtime.LockOSThread() // Pdeathsig fires when the thread that started the process ends
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		if started <- err; err == nil {
			_ = cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
	})
	return exited
}

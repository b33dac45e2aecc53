package info

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Server holds the values of the INFO section Server.
type Server struct {
	TLS          string // the lines of the TLS section
	Outline      string // see conf.Outline
	Journal      string // see protocol.Journal
	UsesTLS      bool
	Config       *conf.NodeConfig
	ConfigFile   string // the path given at startup
	RunID        string
	RedisVersion string
	Started      time.Time
	Hz           int32
	ShutdownAt   int64 // Unix time in ms until which a shutdown waits for replicas; 0 if no shutdown is waiting
	ControlPort  int
	Admin        string // host:port of /metrics; "": none
	Supervisor   string // value of process_supervised; see netio/systemd
}

func (s *Server) print(b *text) {
	var uts unix.Utsname
	_ = unix.Uname(&uts)
	word := unix.ByteSliceToString
	up := time.Since(s.Started)
	exe, _ := os.Executable()
	b.field("redis_version", s.RedisVersion)
	b.field("holdfast_version", conf.Version)
	b.field("redis_git_sha1", "00000000")
	b.field("redis_git_dirty", 0)
	b.field("redis_build_id", "0")
	b.field("redis_mode", "standalone")
	b.field("os", word(uts.Sysname[:])+" "+word(uts.Release[:])+" "+word(uts.Machine[:]))
	b.field("arch_bits", strconv.IntSize)
	b.field("monotonic_clock", "POSIX clock_gettime")
	b.field("multiplexing_api", "epoll")
	b.field("atomicvar_api", "go")
	b.field("gcc_version", runtime.Version())
	b.field("process_id", os.Getpid())
	b.field("process_supervised", s.Supervisor)
	b.field("run_id", s.RunID)
	b.field("tcp_port", s.Config.Port)
	b.field("server_time_usec", time.Now().UnixMicro())
	b.field("uptime_in_seconds", int(up.Seconds()))
	b.field("uptime_in_days", int(up.Hours()/24))
	b.field("hz", s.Hz)
	b.field("configured_hz", s.Config.Hz)
	b.field("lru_clock", time.Now().Unix()&(1<<24-1))
	b.field("executable", exe)
	b.field("config_file", configFile(s.ConfigFile))
	b.field("io_threads_active", 0)
	b.field("availability_zone", s.Config.Zone)
	if s.ShutdownAt != 0 {
		b.field("shutdown_in_milliseconds", max(s.ShutdownAt-time.Now().UnixMilli(), 0))
	}
	for i, listener := range listeners(s.Config) {
		b.field("listener"+strconv.Itoa(i), listener)
	}
	b.field("holdfast_control_port", s.ControlPort)
	b.field("holdfast_admin", s.Admin)
	if s.Outline != "" {
		b.field("holdfast_settings", s.Outline)
	}
}

// listeners describes the addresses that the node listens on (server.c, getListensInfoString). As
// in Redis, the line for plain TCP is there even if its port is 0.
func listeners(cfg *conf.NodeConfig) []string {
	at := func(kind string, port int) string {
		if port == 0 {
			return "name=" + kind
		}
		return "name=" + kind + ",bind=" + strings.Join(cfg.Bind, ",bind=") + ",port=" + strconv.Itoa(port)
	}
	all := []string{at("tcp", cfg.Port)}
	if cfg.UnixSocket != "" {
		all = append(all, "name=unix,bind="+cfg.UnixSocket)
	}
	if cfg.TLS.Port != 0 {
		all = append(all, at("tls", cfg.TLS.Port))
	}
	return all
}

// configFile returns the file's absolute name, as Redis prints it.
func configFile(name string) string {
	if abs, err := filepath.Abs(name); err == nil && name != "" && name != conf.Stdin {
		return abs
	}
	return ""
}

// Clients holds the values of the INFO section Clients.
type Clients struct {
	Connected, Blocked, Max, Tracking int
	Subscribed, Watching              int
	WatchedKeys                       int
	BlockingKeys                      int // number of keys on which clients are blocked
	BlockingKeysOnNoKey               int // number of BlockingKeys whose deletion also unblocks a client
}

func (c *Clients) print(b *text) {
	b.field("connected_clients", c.Connected)
	b.field("cluster_connections", 0)
	b.field("maxclients", c.Max)
	b.zeros("client_recent_max_input_buffer", "client_recent_max_output_buffer")
	b.field("blocked_clients", c.Blocked)
	b.field("tracking_clients", c.Tracking)
	b.field("pubsub_clients", c.Subscribed)
	b.field("watching_clients", c.Watching)
	b.zeros("clients_in_timeout_table")
	b.field("total_watched_keys", c.WatchedKeys)
	b.field("total_blocking_keys", c.BlockingKeys)
	b.field("total_blocking_keys_on_nokey", c.BlockingKeysOnNoKey)
}

func printCPU(b *text) {
	var self, children unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &self)
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &children)
	seconds := func(t unix.Timeval) string { return fmt.Sprintf("%d.%06d", t.Sec, t.Usec) }
	b.field("used_cpu_sys", seconds(self.Stime))
	b.field("used_cpu_user", seconds(self.Utime))
	b.field("used_cpu_sys_children", seconds(children.Stime))
	b.field("used_cpu_user_children", seconds(children.Utime))
	b.field("used_cpu_sys_main_thread", seconds(self.Stime))
	b.field("used_cpu_user_main_thread", seconds(self.Utime))
}

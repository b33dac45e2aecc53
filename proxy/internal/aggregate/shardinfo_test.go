package aggregate

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

func TestInfoOfAllShards(t *testing.T) {
	for _, test := range []struct{ section, first, second, want string }{
		{"Server", "hz:10 uptime_in_seconds:9", "hz:10 uptime_in_seconds:4", "hz:10 uptime_in_seconds:4"},
		{"Memory", "used_memory:512 used_memory_human:512B", "used_memory:1024", "used_memory:1536 used_memory_human:1.50K"},
		{"Memory", "maxmemory:5 maxmemory_policy:noeviction", "maxmemory:0", "maxmemory:0 maxmemory_policy:noeviction"},
		{"Memory", "used_memory_peak_perc:10.00%", "used_memory_peak_perc:15.00%", "used_memory_peak_perc:12.50%"},
		{"Persistence", "loading:1 aof_enabled:1", "loading:1 aof_enabled:0", "loading:1 aof_enabled:0"},
		{"Persistence", "rdb_last_bgsave_status:ok", "rdb_last_bgsave_status:err", "rdb_last_bgsave_status:err"},
		{"Persistence", "rdb_last_bgsave_time_sec:-1", "rdb_last_bgsave_time_sec:-1", "rdb_last_bgsave_time_sec:-1"},
		{"CPU", "used_cpu_sys:0.100000", "used_cpu_sys:0.200000", "used_cpu_sys:0.300000"},
		{"Errorstats", "", "errorstat_ERR:count=2", "errorstat_ERR:count=2"},
		{"Keyspace", "db10:keys=1,expires=1,avg_ttl=8", "db2:keys=1 db10:keys=4,expires=3,avg_ttl=4", "db2:keys=1 db10:keys=5,expires=4,avg_ttl=5"},
	} {
		reply := func(fields string) Reply {
			return Reply{Value: resp.Value{Text: strings.Join(append([]string{"# " + test.section}, strings.Fields(fields)...), "\r\n") + "\r\n"}}
		}
		if got, want := ShardsInfo([]Reply{reply(test.first), reply(test.second)}), reply(test.want).Text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

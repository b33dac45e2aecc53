package aggregate

import (
	"slices"
	"strconv"
	"strings"
)

// A rule combines the values that the masters of a cluster report for one statistic.
type rule func(values []string) string

// ruleFor returns the rule for a field in a section of INFO, or nil if one master's value stands for all.
// It goes by the parts of the name, so that it also covers the fields of newer servers. Amounts are added,
// and a state is that of the master that is worst off.
func ruleFor(section, name string) rule {
	words := strings.FieldsFunc(name, func(r rune) bool { return r == '_' || r == '.' || r == '-' })
	has := func(wanted ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(wanted, w) })
	}
	switch {
	case name == "connected_slaves", name == "rdb_last_save_time", has("uptime", "enabled"):
		return numeric(slices.Min)
	case !slices.Contains([]string{"Clients", "Memory", "Persistence", "Stats", "CPU"}, section):
		return nil
	case name == "maxmemory":
		return numeric(totalLimit)
	case has("status"):
		return worstStatus
	case has("ratio", "perc", "percentage", "avg"), name == "fragmentation", name == "keys.bytes-per-key":
		return numeric(mean)
	case has("loading", "progress", "scheduled", "running", "max", "latest"), strings.HasSuffix(name, "_time_sec"),
		name == "io_threads_active", name == "aof_pending_rewrite", name == "used_memory_peak_time":
		return numeric(slices.Max)
	}
	return numeric(total)
}

// numeric returns a rule that applies combine to numbers and keeps their format. If a value is not a
// number, the rule returns the first value.
func numeric(combine func([]float64) float64) rule {
	return func(values []string) string {
		numbers, decimals, unit := make([]float64, len(values)), 0, ""
		for i, value := range values {
			digits := strings.TrimSuffix(value, "%")
			n, err := strconv.ParseFloat(digits, 64)
			if err != nil || strings.Trim(digits, "-.0123456789") != "" {
				return values[0]
			}
			_, fraction, _ := strings.Cut(digits, ".")
			numbers[i], decimals, unit = n, max(decimals, len(fraction)), value[len(digits):]
		}
		return strconv.FormatFloat(combine(numbers), 'f', decimals, 64) + unit
	}
}

func total(numbers []float64) (sum float64) {
	for _, n := range numbers {
		sum += n
	}
	return sum
}

func mean(numbers []float64) float64 { return total(numbers) / float64(len(numbers)) }

// totalLimit adds up limits for which 0 means unlimited.
func totalLimit(limits []float64) float64 {
	if slices.Contains(limits, 0) {
		return 0
	}
	return total(limits)
}

func worstStatus(values []string) string {
	return values[max(0, slices.IndexFunc(values, func(v string) bool { return v != "ok" }))]
}

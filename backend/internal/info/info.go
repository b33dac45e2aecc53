// Package info formats what a node reports about itself, such as INFO, MEMORY STATS, LATENCY, SLOWLOG
// and FUNCTION LIST. The node supplies the values. The package defines the sections, field names and
// field order, which match Redis. Holdfast's own fields start with holdfast_ or lost_ and come after
// Redis's.
package info

import (
	"fmt"
	"slices"
	"strings"
)

// Source supplies a node's statistics. Text calls only the methods for the sections that it prints.
type Source interface {
	Server() Server
	Clients() Clients
	Memory() Memory
	Persistence() Persistence
	Stats() Stats
	Replication() Replication
	Commands() []Command
	Errors() []Error
	Latencies() []string // formatted lines of the Latencystats section
	Keyspace() []Database
}

// section is one section of INFO.
type section struct {
	name  string
	extra bool // not a default section: printed only if INFO names it or asks for all sections
	print func(s Source, b *text)
}

// LatencyStats is the name of the INFO section with command latency percentiles, which are expensive
// to compute.
const LatencyStats = "Latencystats"

// These sections are printed only if they are asked for by name.
const debug, journal = "Debug", "Journal"

// tlsSection is Valkey's section. A node without TLS prints it only if it is asked for by name.
const tlsSection = "TLS"

var sections = []section{
	{"Server", false, func(s Source, b *text) { f := s.Server(); f.print(b) }},
	{tlsSection, false, func(s Source, b *text) { b.WriteString(s.Server().TLS) }},
	{"Clients", false, func(s Source, b *text) { f := s.Clients(); f.print(b) }},
	{"Memory", false, func(s Source, b *text) { f := s.Memory(); f.print(b) }},
	{"Persistence", false, func(s Source, b *text) { f := s.Persistence(); f.print(b) }},
	{"Stats", false, func(s Source, b *text) { f := s.Stats(); f.print(b) }},
	{"Replication", false, func(s Source, b *text) { f := s.Replication(); f.print(b) }},
	{"CPU", false, func(_ Source, b *text) { printCPU(b) }},
	{"Modules", false, func(Source, *text) {}},
	{"Commandstats", true, func(s Source, b *text) { printCommands(b, s.Commands()) }},
	{"Errorstats", false, func(s Source, b *text) { printErrors(b, s.Errors()) }},
	{LatencyStats, true, func(s Source, b *text) { printLines(b, s.Latencies()) }},
	{"Cluster", false, func(_ Source, b *text) { b.field("cluster_enabled", 0) }},
	{"Keyspace", false, func(s Source, b *text) { printKeyspace(b, s.Keyspace()) }},
	{journal, true, func(s Source, b *text) { b.field("holdfast_journal", s.Server().Journal) }},
	{debug, true, func(s Source, b *text) { f := s.Stats(); f.printDebug(b) }},
}

// Text prints the sections with these names, which are the arguments of INFO, or the default ones
// if there is none.
func Text(names [][]byte, s Source) string {
	var b text
	for _, section := range sections {
		if !wanted(names, section.name, section.extra) {
			continue
		}
		if section.name == tlsSection && !s.Server().UsesTLS && !slices.ContainsFunc(names, func(n []byte) bool { return strings.EqualFold(string(n), tlsSection) }) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + section.name + "\r\n")
		section.print(s, &b)
	}
	return b.String()
}

// WantsLatencies reports whether Text would print the section LatencyStats.
func WantsLatencies(names [][]byte) bool { return wanted(names, LatencyStats, true) }

func wanted(names [][]byte, section string, extra bool) bool {
	if len(names) == 0 {
		return !extra
	}
	for _, name := range names {
		switch w := strings.ToLower(string(name)); w {
		case "all", "everything":
			if section != debug && section != journal {
				return true
			}
		case strings.ToLower(section):
			return true
		case "default":
			if !extra {
				return true
			}
		}
	}
	return false
}

// text collects the lines of INFO.
type text struct{ strings.Builder }

func (b *text) field(name string, value any) { fmt.Fprintf(b, "%s:%v\r\n", name, value) }

func (b *text) line(format string, args ...any) { fmt.Fprintf(b, format+"\r\n", args...) }

// flag prints 0 or 1.
func (b *text) flag(name string, value bool) {
	if value {
		b.field(name, 1)
	} else {
		b.field(name, 0)
	}
}

// status prints ok or err.
func (b *text) status(name string, failed bool) {
	if failed {
		b.field(name, "err")
	} else {
		b.field(name, "ok")
	}
}

// zeros prints the named fields with the value 0. It is for Redis fields that have no equivalent in
// Holdfast.
func (b *text) zeros(names ...string) {
	for _, name := range names {
		b.field(name, 0)
	}
}

// Human formats a byte count like Redis's *_human fields.
func Human(bytes int64) string {
	if bytes < 1024 {
		return fmt.Sprintf("%dB", bytes)
	}
	v, unit := float64(bytes), "B"
	for _, next := range []string{"K", "M", "G", "T"} {
		if v < 1024 {
			break
		}
		v, unit = v/1024, next
	}
	return fmt.Sprintf("%.2f%s", v, unit)
}

// Package conf defines Holdfast's configuration: each directive's name, type, default and components, and how
// it is read from a file or the command line.
//
// Load reads the sources (a .toml file, a redis.conf or sentinel.conf, and flags) into settings, each with
// its location. It looks each setting up in the directive table, parses the value by its type, fills the
// component's struct (NodeConfig, SentinelConfig or ProxyConfig), and validates the combination. The result
// is Settings: an immutable struct behind an atomic pointer, with access by name for CONFIG GET and CONFIG
// SET. Rewrite writes changed values back to the file.
//
// The directive table is the only place that defines the directives' names, defaults and bounds. Each
// field of a configuration struct names its directive in a tag. Tests check that the structs and
// sample files agree with the table.
//
// The directive table also says whether a directive applies to the whole group (a master and its
// replicas) or to one node. Directives whose effect clients can observe apply to the group. Directives
// about a node's machine, files, addresses or replication apply to that node.
//
// From its environment the package reads only secrets (see Variable), the machine's addresses, and whether a
// system call is safe (see CheckSystemCall). It does not check whether an address is reachable or a certificate
// matches its key; the component that uses the value reports that.
//
// All components also use it for their own small files: see ReplaceFile, SyncDir and FileMark.
package conf

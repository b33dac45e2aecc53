package protocol

// CapVersions is the capability of a sentinel to list the proxies of a group by their version of Holdfast. A proxy
// declares it in HELLO and, if the reply has it too, names its version and its address in HOLDFAST WATCH. A tool that
// only reads the topology declares it and names nothing, so that it is not taken for a proxy of SilentVersion.
const CapVersions = "versions"

// SilentVersion is the version of a proxy that does not name its own.
const SilentVersion = "0.1.0"

package conf

// RedisVersion is the Redis version that every release emulates. Nodes and proxies report it while an
// earlier release in their group keeps clients from using all of NewestRedisVersion.
const RedisVersion = "7.2.6"

// NewestRedisVersion is the Redis version that this release emulates and normally reports.
const NewestRedisVersion = "7.4.1"

// Version is the Holdfast version.
const Version = "0.6.0"

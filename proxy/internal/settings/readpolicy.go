package settings

// UnusedReadPolicy returns a warning if the operator has asked for reads at replicas, with read-policy or replicas, and
// has left consistency at its default. It is for a back end whose master answers all fresh reads.
func (s *Settings) UnusedReadPolicy() []string {
	_, _, hasPolicy := s.Loaded.FileOf("read-policy")
	_, _, hasConsistency := s.Loaded.FileOf("consistency")
	asksForReplicas := (hasPolicy || len(s.startup.Replicas) > 0) && s.startup.ReadPolicy != "master"
	if !asksForReplicas || hasConsistency {
		return nil
	}
	return []string{"read-policy is " + s.startup.ReadPolicy + ", but only the master of this back end can answer fresh reads: " +
		`to read at replicas, which may lack the writes of other proxies, add consistency = "session"`}
}

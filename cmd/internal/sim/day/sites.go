package main

import "holdfast/cmd/internal/sim/deploy"

// sites is the deployment: a group, perhaps with a standby and a backup.
type sites struct{ groups []*deploy.Group }

func siteEvents(features) []*kind { return nil }

func (s *sites) start(d *day) error {
	s.groups = append(s.groups, deploy.Start(d.spec(), d.operator, d.report))
	return s.groups[0].AwaitWhole(recoveryLimit)
}

// choose returns the group that has the writes, or the standby if there is one.
func (s *sites) choose(standby bool) *deploy.Group { return s.groups[0] }

func (s *sites) settle() error { return nil }

// finish checks the state of the deployment at rest.
func (s *sites) finish(d *day) error {
	if err := s.groups[0].CheckReplicas(); err != nil {
		return err
	}
	return s.groups[0].CheckSetup()
}

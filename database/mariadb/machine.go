package mariadb

import (
	"context"
	"fmt"
)

// TestDisks implements [database.DiskTester].
func (s *Server) TestDisks(ctx context.Context) error {
	return s.host.TestDisks(ctx, s.lastSettings())
}

// diskFault says that a disk is all but full, or takes no writes.
func (s *Server) diskFault(ctx context.Context) error {
	if dir := s.host.FullDisk(s.lastSettings()); dir != "" {
		return fmt.Errorf("the disk of %s is full", dir)
	}
	return s.TestDisks(ctx)
}

func (s *Server) lastSettings() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last.set
}

// KillCommand implements [database.Killable].
func (s *Server) KillCommand() string { return s.host.Find().KillCommand() }

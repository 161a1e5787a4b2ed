package mysql

import "context"

// TestDisks implements [database.DiskTester].
func (s *Server) TestDisks(ctx context.Context) error {
	s.mu.Lock()
	set := s.last.set
	s.mu.Unlock()
	return s.host.TestDisks(ctx, set)
}

// KillCommand implements [database.Killable].
func (s *Server) KillCommand() string { return s.host.Find().KillCommand() }

package claim

import (
	"github.com/solevip/solevip/internal/problem"
)

// Reason is the rule that matched last, in words.
func (s *Session) Reason() string { return s.reason.String() }

// ReasonCode is the code of [Session.Reason].
func (s *Session) ReasonCode() problem.Code { return s.reason.code }

//go:build !linux

package vip

import "github.com/solevip/solevip/internal/problem"

// WaitingRoutes has none: see Kernel.
func (*Kernel) WaitingRoutes() []problem.Problem { return nil }

package server

import (
	"errors"
	"fmt"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

// ErrMember means that a member was started with [Options.OnlyArbiter].
var ErrMember = errors.New("solevip-arbiter.service runs only arbiters, because a member needs root")

// RefuseMember returns [ErrMember] with its remedy.
func RefuseMember(node, file string) error {
	return hint.With(fmt.Errorf("%s is a member in %s: %w", node, file, ErrMember),
		"use the members' unit: systemctl disable --now solevip-arbiter && systemctl enable --now solevip")
}

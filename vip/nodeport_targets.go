package vip

import (
	"net/netip"

	"github.com/solevip/solevip/vip/internal/subject"
)

// NodePortTargets returns the private addresses at which the server gets a node port's connections.
func NodePortTargets(port uint16) []netip.Addr {
	if port == 0 {
		return nil
	}
	return subject.OfNodePort(port)
}

package checks

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/daemon/balance/director"
	"github.com/solevip/solevip/daemon/health"
)

// Server is the real server that a check probes.
type Server struct {
	Node    string
	Address netip.AddrPort
	Weight  int
	Env     []string
}

// Environment returns the variables for the server's scripts.
func (s Server) Environment() []string {
	return append(slices.Clip(s.Env), fmt.Sprint("SOLEVIP_REAL_ADDRESS=", s.Address.Addr()), fmt.Sprint("SOLEVIP_REAL_PORT=", s.Address.Port()))
}

// Check builds a check of the server. Its State is set even if the probe fails to build.
func (s Server) Check(c config.ServerCheck) (director.Check, error) {
	p, err := serverProbe(s, c)
	o := health.Options{Name: c.Name, Interval: c.Interval, Retry: c.Retry, Timeout: c.Timeout, Rise: c.Rise, Fall: c.Fall}
	switch p.(type) {
	case health.WeightScript, health.WeightFile:
		o.Weight = 1
	}
	return director.Check{State: &balance.Check{Name: c.Name, Good: c.Initial == "good"}, Probe: p, Options: o, Warmup: c.Warmup, HolderOnly: c.HolderOnly}, err
}

// ValidateServerCheck returns why a real server's check can't be built.
func ValidateServerCheck(c config.ServerCheck) error {
	_, err := serverProbe(Server{}, c)
	return err
}

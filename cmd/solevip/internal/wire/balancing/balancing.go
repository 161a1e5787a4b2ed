// Package balancing translates virtual servers, and starts the director that keeps them in IPVS.
package balancing

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/daemon/balance/director"
	"github.com/solevip/solevip/daemon/balance/ipvs"
	"github.com/solevip/solevip/daemon/notify"
)

// Start starts the director, if this node has virtual servers or had some before a reload.
func Start(env *startup.Env, o *daemon.Options) error {
	servers, file := env.Conf.VirtualServersOf(env.Node), filepath.Join(env.Paths.RunDir, "ipvs.state")
	if _, err := os.Stat(file); err != nil && len(servers) == 0 {
		return nil
	}
	k, err := ipvs.Open()
	switch {
	case errors.Is(err, ipvs.ErrMissing) && len(servers) == 0:
		return nil
	case err != nil:
		return hint.With(fmt.Errorf("virtual_servers: %w", err), "load it with: modprobe ip_vs (for a container, on its host)")
	}
	env.OnStop("IPVS", k.Close)
	options := director.Options{
		Kernel: k, File: file, Boot: o.Boot.String(), Clock: daemon.Clock, Alarm: alarmsTo(o), Log: env.Log.With("component", "balance"),
	}
	for _, v := range servers {
		if err := addVirtualServer(env, &options, v); err != nil {
			return fmt.Errorf("virtual server %s: %w", v.Name, err)
		}
	}
	if c := env.Conf.IPVS; len(servers) > 0 {
		if s := c.Sync; s != nil {
			options.Sync = &balance.Sync{Interface: s.InterfaceOf(env.Node), ID: s.ID, Group: netip.AddrPortFrom(s.MulticastGroup, s.Port), TTL: s.TTL, MaxLength: s.MaxLength}
		}
		if err := k.SetTimeouts(c.TCPTimeout, c.TCPFinTimeout, c.UDPTimeout); err != nil {
			return err
		}
	}
	d := director.Start(options)
	env.OnStop("virtual servers", func() error { return d.Close(env.Stopped()) })
	o.Balancer = d
	if addresses, member := o.Kernel.(network.Kernel); member {
		o.Kernel = directedKernel{addresses, d, env.Conf.Groups}
	}
	return nil
}

// alarmsTo sends the director's alarms to the daemon's notifications.
func alarmsTo(o *daemon.Options) func(group, text string) {
	send := o.Notify
	if send == nil {
		return func(string, string) {}
	}
	events := notify.NewTeller(o.Cluster, o.Node, strconv.FormatInt(time.Now().UnixMilli(), 36)+"-ipvs")
	return func(group, text string) { send(events.Alarm(time.Now(), group, text)) }
}

// directedKernel reports to the director which groups have their addresses up.
type directedKernel struct {
	network.Kernel
	director *director.Director
	groups   []config.Group
}

func (k directedKernel) Sweep(keep []string) ([]string, error) {
	kept, err := k.Kernel.Sweep(keep)
	for _, g := range k.groups {
		k.director.SetHeld(g.Name, slices.Contains(kept, g.Name))
	}
	return kept, err
}

// Bind reports first, so that the sync sender misses as few connections as it can. The daemon
// unbinds a group that failed to come up.
func (k directedKernel) Bind(permits ...claim.Permit) error {
	for _, p := range permits {
		k.director.SetHeld(p.Group(), true)
	}
	return k.Kernel.Bind(permits...)
}

func (k directedKernel) Unbind(groups ...string) error {
	err := k.Kernel.Unbind(groups...)
	for _, g := range groups {
		k.director.SetHeld(g, false)
	}
	return err
}

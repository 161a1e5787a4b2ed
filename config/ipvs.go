package config

import (
	"net/netip"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// IPVS holds the kernel's settings that apply to all virtual servers.
type IPVS struct {
	Sync          *IPVSSync     `mapstructure:"sync" hint:"write sync: {interface: eth0, id: 50}"`
	TCPTimeout    time.Duration `mapstructure:"tcp_timeout" computed:"the kernel's setting" range:"1s-576h"`
	TCPFinTimeout time.Duration `mapstructure:"tcp_fin_timeout" computed:"the kernel's setting" range:"1s-576h"`
	UDPTimeout    time.Duration `mapstructure:"udp_timeout" computed:"the kernel's setting" range:"1s-576h"`
}

// IPVSSync makes the kernel copy the holder's connections to the other members.
type IPVSSync struct {
	Interface      map[string]string `mapstructure:"interface" required:"true" short:"*" entry:"NODE" hint:"write interface: eth0, or {lb1: eth0, lb2: ens3} where the nodes differ"`
	ID             uint8             `mapstructure:"id" required:"true" range:"0-255" hint:"choose a number from 1 to 255 that no other load balancer on this LAN has"`
	MulticastGroup netip.Addr        `mapstructure:"multicast_group" default:"224.0.0.81"`
	Port           uint16            `mapstructure:"port" default:"8848" range:"1-65535"`
	TTL            uint8             `mapstructure:"ttl" default:"1" range:"1-255"`
	MaxLength      uint16            `mapstructure:"max_length" computed:"what the MTU allows" range:"1024-65487"`
}

// InterfaceOf returns a node's interface.
func (s IPVSSync) InterfaceOf(node string) string {
	if own := s.Interface[node]; strings.TrimSpace(own) != "" {
		return own
	}
	return s.Interface["*"]
}

func validateIPVS(rep *report.Report, c *Config) {
	if rep.Has("ipvs") && len(c.virtualServers()) == 0 {
		rep.Warn("ipvs", "has no effect without virtual_servers", "remove it")
	}
	validate.WholeSeconds(rep, "ipvs.tcp_timeout", c.IPVS.TCPTimeout)
	validate.WholeSeconds(rep, "ipvs.tcp_fin_timeout", c.IPVS.TCPFinTimeout)
	validate.WholeSeconds(rep, "ipvs.udp_timeout", c.IPVS.UDPTimeout)
	s := c.IPVS.Sync
	if s == nil || rep.HasError("ipvs.sync") {
		return
	}
	if !s.MulticastGroup.IsMulticast() {
		rep.Error("ipvs.sync.multicast_group", "is not a multicast address", "remove it to use 224.0.0.81")
	}
	const p = "ipvs.sync.interface"
	for node, name := range s.Interface {
		if node == "*" {
			validate.Interface(rep, p, name)
		} else if requireNode(rep, c, report.Join(p, node), node) {
			validate.Interface(rep, report.Join(p, node), name)
		}
	}
	for _, node := range c.members() {
		if s.InterfaceOf(node) == "" && len(c.VirtualServersOf(node)) > 0 {
			rep.Error(p, "has none for "+node, "add it")
		}
	}
}

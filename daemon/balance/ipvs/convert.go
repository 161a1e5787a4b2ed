package ipvs

import (
	"net/netip"
	"time"

	lib "github.com/cloudflare/ipvs"
	"github.com/cloudflare/ipvs/netmask"

	"github.com/solevip/solevip/daemon/balance"
)

var (
	protocols      = map[string]lib.Protocol{"tcp": lib.TCP, "udp": lib.UDP, "sctp": lib.SCTP}
	methods        = map[string]lib.ForwardType{balance.NAT: lib.Masquerade, balance.Direct: lib.DirectRoute, balance.Tunnel: lib.Tunnel}
	encapsulations = map[string]lib.TunnelType{"ipip": lib.IPIP, "gue": lib.GUE, "gre": lib.GRE}
	checksums      = map[string]lib.TunnelFlags{"none": lib.TunnelEncapNoChecksum, "full": lib.TunnelEncapChecksum, "remote": lib.TunnelEncapRemoteChecksum}
)

// nameIn looks a value up backwards; it returns the zero name for an unknown one.
func nameIn[N, V comparable](names map[N]V, value V) (none N) {
	for name, v := range names {
		if v == value {
			return name
		}
	}
	return none
}

func family(ipv6 bool) (f lib.AddressFamily, bits int) {
	if ipv6 {
		return lib.INET6, 128
	}
	return lib.INET, 32
}

func service(k balance.Key, s balance.Scheduling) lib.Service {
	f, bits := family(k.IPv6)
	out := lib.Service{
		Family: f, Protocol: protocols[k.Protocol], Address: k.Address.Addr(), Port: k.Address.Port(), FWMark: k.Mark,
		Scheduler: s.Scheduler, Timeout: seconds(s.Persistence), Netmask: netmask.MaskFrom(bits-s.HostBits, bits),
	}
	if s.Persistence > 0 {
		out.Flags |= lib.ServicePersistent
	}
	if s.OnePacket {
		out.Flags |= lib.ServiceOnePacket
	}
	for i, set := range s.Flags {
		if set {
			out.Flags |= lib.ServiceSchedulerOpt1 << i
		}
	}
	return out
}

func keyOf(s lib.Service) balance.Key {
	k := balance.Key{Mark: s.FWMark, IPv6: s.Family == lib.INET6}
	if k.Mark == 0 {
		k.Protocol, k.Address = nameIn(protocols, s.Protocol), netip.AddrPortFrom(s.Address, s.Port)
	}
	return k
}

func schedulingOf(s lib.Service) balance.Scheduling {
	_, bits := family(s.Family == lib.INET6)
	out := balance.Scheduling{Scheduler: s.Scheduler, OnePacket: s.Flags&lib.ServiceOnePacket != 0, HostBits: bits - s.Netmask.Bits()}
	if s.Flags&lib.ServicePersistent != 0 {
		out.Persistence = time.Duration(s.Timeout) * time.Second
	}
	for i := range out.Flags {
		out.Flags[i] = s.Flags&(lib.ServiceSchedulerOpt1<<i) != 0
	}
	return out
}

func destination(d balance.Destination) lib.Destination {
	f, _ := family(d.Address.Addr().Is6())
	return lib.Destination{
		Family: f, Address: d.Address.Addr(), Port: d.Address.Port(), FwdMethod: methods[d.Forwarding.Method],
		Weight: uint32(d.Weight), UpperThreshold: uint32(d.Max), LowerThreshold: uint32(d.Resume),
		TunnelType: encapsulations[d.Forwarding.Encapsulation], TunnelPort: d.Forwarding.Port, TunnelFlags: checksums[d.Forwarding.Checksum],
	}
}

func entryOf(d lib.DestinationExtended) balance.Entry {
	f := balance.Forwarding{Method: nameIn(methods, d.FwdMethod)}
	if f.Method == balance.Tunnel {
		f.Encapsulation, f.Port, f.Checksum = nameIn(encapsulations, d.TunnelType), d.TunnelPort, nameIn(checksums, d.TunnelFlags)
	}
	return balance.Entry{
		Destination: balance.Destination{
			Address: netip.AddrPortFrom(d.Address, d.Port), Forwarding: f,
			Weight: int(d.Weight), Max: int(d.UpperThreshold), Resume: int(d.LowerThreshold),
		},
		Active: int(d.ActiveConnections), Inactive: int(d.InactiveConnections),
		Connections: d.Stats64.Connections, BytesIn: d.Stats64.IncomingBytes, BytesOut: d.Stats64.OutgoingBytes,
	}
}

package ipvs

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"

	"github.com/mdlayher/genetlink"
	"github.com/mdlayher/netlink"

	"github.com/solevip/solevip/daemon/balance"
)

// Commands and attributes of the sync threads (linux/ip_vs.h).
const (
	newDaemon, deleteDaemon, getDaemon = 9, 10, 11

	attrDaemon = 3 // holds the following ones

	attrState, attrInterface, attrID, attrMaxLength = 1, 2, 3, 4
	attrGroup4, attrGroup6, attrPort, attrTTL       = 5, 6, 7, 8
)

var states = map[balance.SyncRole]uint32{balance.Sender: 1, balance.Receiver: 2}

// Syncing returns the threads that run.
func (k *Kernel) Syncing() (map[balance.SyncRole]balance.Sync, error) {
	replies, err := k.execute(getDaemon, netlink.Dump, nil)
	if err != nil {
		return nil, fmt.Errorf("list of IPVS sync threads: %w", err)
	}
	running := map[balance.SyncRole]balance.Sync{}
	for _, r := range replies {
		outer, err := netlink.NewAttributeDecoder(r.Data)
		for err == nil && outer.Next() {
			if outer.Type() == attrDaemon {
				outer.Nested(func(d *netlink.AttributeDecoder) error {
					role, s := decodeSync(d)
					running[role] = s
					return nil
				})
			}
			err = outer.Err()
		}
		if err != nil {
			return nil, fmt.Errorf("list of IPVS sync threads: %w", err)
		}
	}
	return running, nil
}

func decodeSync(d *netlink.AttributeDecoder) (role balance.SyncRole, s balance.Sync) {
	for d.Next() {
		switch d.Type() {
		case attrState:
			role = nameIn(states, d.Uint32())
		case attrInterface:
			s.Interface = d.String()
		case attrID:
			s.ID = uint8(d.Uint32())
		case attrMaxLength:
			s.MaxLength = d.Uint16()
		case attrGroup4, attrGroup6:
			group, _ := netip.AddrFromSlice(d.Bytes())
			s.Group = netip.AddrPortFrom(group, s.Group.Port())
		case attrPort:
			s.Group = netip.AddrPortFrom(s.Group.Addr(), d.Uint16())
		case attrTTL:
			s.TTL = d.Uint8()
		}
	}
	return role, s
}

// StartSync starts a thread.
func (k *Kernel) StartSync(role balance.SyncRole, s balance.Sync) error {
	err := k.commandSync(newDaemon, role, func(e *netlink.AttributeEncoder) {
		e.String(attrInterface, s.Interface)
		e.Uint32(attrID, uint32(s.ID))
		e.Uint16(attrMaxLength, s.MaxLength)
		e.Uint16(attrPort, s.Group.Port())
		e.Uint8(attrTTL, s.TTL)
		if group := s.Group.Addr(); group.Is4() {
			e.Bytes(attrGroup4, group.AsSlice())
		} else {
			e.Bytes(attrGroup6, group.AsSlice())
		}
	})
	if err != nil {
		return fmt.Errorf("start of the IPVS sync %s on %s: %w", role, s.Interface, err)
	}
	return nil
}

// StopSync stops a thread.
func (k *Kernel) StopSync(role balance.SyncRole) error {
	if err := k.commandSync(deleteDaemon, role, func(*netlink.AttributeEncoder) {}); err != nil {
		return fmt.Errorf("stop of the IPVS sync %s: %w", role, err)
	}
	return nil
}

// BackupOnly reports whether the kernel is set to forward nothing while the receiver runs.
func (k *Kernel) BackupOnly() bool {
	b, err := os.ReadFile("/proc/sys/net/ipv4/vs/backup_only")
	return err == nil && !bytes.HasPrefix(b, []byte("0"))
}

func (k *Kernel) commandSync(command uint8, role balance.SyncRole, settings func(*netlink.AttributeEncoder)) error {
	outer := netlink.NewAttributeEncoder()
	outer.Nested(attrDaemon, func(e *netlink.AttributeEncoder) error {
		e.Uint32(attrState, states[role])
		settings(e)
		return nil
	})
	body, err := outer.Encode()
	if err == nil {
		_, err = k.execute(command, netlink.Acknowledge, body)
	}
	return err
}

func (k *Kernel) execute(command uint8, flags netlink.HeaderFlags, body []byte) ([]genetlink.Message, error) {
	m := genetlink.Message{Header: genetlink.Header{Command: command, Version: k.family.Version}, Data: body}
	return k.conn.Execute(m, k.family.ID, netlink.Request|flags)
}

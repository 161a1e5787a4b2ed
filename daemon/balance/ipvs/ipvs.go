// Package ipvs reads and changes the kernel's load balancer: its table, its timeouts, and the
// threads that synchronise connections. It decides nothing; package balance does.
package ipvs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	lib "github.com/cloudflare/ipvs"
	"github.com/mdlayher/genetlink"

	"github.com/solevip/solevip/daemon/balance"
)

// ErrMissing says that the kernel has no IPVS, and could not load it.
var ErrMissing = errors.New("this kernel has no IPVS")

// Kernel is IPVS in this network namespace. One goroutine uses it at a time.
type Kernel struct {
	table  lib.Client
	conn   *genetlink.Conn // for the sync threads, which the library doesn't know
	family genetlink.Family
}

// Open connects to IPVS. The kernel loads the module when it is asked for it.
func Open() (*Kernel, error) {
	conn, err := genetlink.Dial(nil)
	if err != nil {
		return nil, fmt.Errorf("IPVS: %w", err)
	}
	k := &Kernel{conn: conn}
	if k.family, err = conn.GetFamily("IPVS"); errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(ErrMissing, conn.Close())
	}
	if err == nil {
		k.table, err = lib.New()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("IPVS: %w", err), conn.Close())
	}
	return k, nil
}

// Close leaves the table as it is.
func (k *Kernel) Close() error {
	err := k.conn.Close()
	if c, ok := k.table.(io.Closer); ok {
		err = errors.Join(err, c.Close())
	}
	return err
}

// Read returns those of the services that exist.
func (k *Kernel) Read(keys []balance.Key) (balance.Table, error) {
	services, err := k.table.Services()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the library's answer for an empty list
		return nil, fmt.Errorf("list of IPVS services: %w", err)
	}
	byKey := map[balance.Key]lib.Service{}
	for _, s := range services {
		byKey[keyOf(s.Service)] = s.Service
	}
	table := balance.Table{}
	for _, key := range keys {
		s, exists := byKey[key]
		if !exists {
			continue
		}
		destinations, err := k.table.Destinations(s)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("real servers of %v: %w", key, err)
		}
		service := balance.Service{Scheduling: schedulingOf(s)}
		for _, d := range destinations {
			service.Entries = append(service.Entries, entryOf(d))
		}
		table[key] = service
	}
	return table, nil
}

// Apply makes one change.
func (k *Kernel) Apply(c balance.Change) (err error) {
	s, d := service(c.Key, c.Scheduling), destination(c.Destination)
	switch c.Verb {
	case balance.AddService:
		err = k.table.CreateService(s)
	case balance.UpdateService:
		err = k.table.UpdateService(s)
	case balance.RemoveService:
		err = k.table.RemoveService(s)
	case balance.AddServer:
		err = k.table.CreateDestination(s, d)
	case balance.UpdateServer:
		err = k.table.UpdateDestination(s, d)
	case balance.RemoveServer:
		err = k.table.RemoveDestination(s, d)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist) && s.Scheduler != "":
		return fmt.Errorf("%v: the kernel doesn't have this scheduler; try: modprobe ip_vs_%s", c, s.Scheduler)
	}
	return fmt.Errorf("%v: %w", c, err)
}

// SetTimeouts sets how long idle connections are remembered. A zero leaves that value as it is.
func (k *Kernel) SetTimeouts(tcp, tcpFin, udp time.Duration) error {
	if err := k.table.SetConfig(lib.Config{TCPTimeout: seconds(tcp), TCPFinTimeout: seconds(tcpFin), UDPTimeout: seconds(udp)}); err != nil {
		return fmt.Errorf("IPVS timeouts: %w", err)
	}
	return nil
}

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) }

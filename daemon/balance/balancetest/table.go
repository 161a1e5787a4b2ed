// Package balancetest is a model of the kernel's table, for tests of what is planned.
// test/balancing has the tests with the real one.
package balancetest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/daemon/balance"
)

// Apply makes a change. Like the kernel, it refuses to add what exists and to change what doesn't.
func Apply(t balance.Table, c balance.Change) error {
	s, exists := t[c.Key]
	s.Entries = slices.Clone(s.Entries)
	i := slices.IndexFunc(s.Entries, func(e balance.Entry) bool { return e.Address == c.Destination.Address })
	if exists == (c.Verb == balance.AddService) || (i >= 0) != (c.Verb == balance.UpdateServer || c.Verb == balance.RemoveServer) {
		return fmt.Errorf("%v: refused", c)
	}
	switch c.Verb {
	case balance.AddService, balance.UpdateService:
		s.Scheduling = c.Scheduling
	case balance.AddServer:
		s.Entries = append(s.Entries, balance.Entry{Destination: c.Destination})
	case balance.UpdateServer:
		s.Entries[i].Destination = c.Destination
	case balance.RemoveServer:
		s.Entries = slices.Delete(s.Entries, i, i+1)
	case balance.RemoveService:
		delete(t, c.Key)
		return nil
	}
	t[c.Key] = s
	return nil
}

// Weights lists a service's servers by the last byte of their address: "1=3 2=0".
func Weights(s balance.Service) string {
	var all []string
	for _, e := range s.Entries {
		all = append(all, fmt.Sprintf("%d=%d", e.Address.Addr().As16()[15], e.Weight))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

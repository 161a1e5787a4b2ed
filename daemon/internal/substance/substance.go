// Package substance tells whether a status has changed in more than its ages and counters. It
// judges nothing of what a status means.
package substance

import (
	"encoding/json"
	"slices"

	"github.com/solevip/solevip/api"
)

// stillDatabase is one without what every write changes.
func stillDatabase(d *api.Database) *api.Database {
	if d == nil {
		return nil
	}
	still := *d
	still.Nodes = slices.Clone(d.Nodes)
	for i := range still.Nodes {
		still.Nodes[i].Replication = api.Replication{}
		still.Nodes[i].Verification = nil // the background pass never ends, and a difference is a problem
	}
	if d.Server == nil {
		return &still
	}
	server := *d.Server
	server.Position, server.Waiting, server.LagMS = "", 0, min(server.LagMS, 0)
	server.OldestWaitMS = min(server.OldestWaitMS, 1)
	server.Copying = api.Copying{Phase: server.Copying.Phase}
	still.Server = &server
	return &still
}

// Of is a status without what changes by itself, to compare two.
func Of(s api.Status) string {
	s.Nodes, s.Groups = slices.Clone(s.Nodes), slices.Clone(s.Groups)
	for i := range s.Nodes {
		s.Nodes[i].RenewalAgeMS = min(s.Nodes[i].RenewalAgeMS, 0)
		s.Nodes[i].FencePaths = slices.Clone(s.Nodes[i].FencePaths)
		for j := range s.Nodes[i].FencePaths {
			s.Nodes[i].FencePaths[j].CheckAgeMS = 0
		}
	}
	if m := s.Maintenance; m != nil {
		same := *m
		same.LeftMS, s.Maintenance = 0, &same
	}
	s.Served = slices.Clone(s.Served)
	for i := range s.Served {
		nodes := slices.Clone(s.Served[i].Nodes)
		for j := range nodes {
			nodes[j].RenewalAgeMS = min(nodes[j].RenewalAgeMS, 0)
		}
		s.Served[i].Nodes = nodes
	}
	for i := range s.Groups {
		s.Groups[i].DeadlineMS = 0
		s.Groups[i].Database = stillDatabase(s.Groups[i].Database)
	}
	s.VirtualServers = stillServers(s.VirtualServers)
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // a Status is plain values
	}
	return string(b)
}

// stillServers are virtual servers without what every connection changes.
func stillServers(all []api.VirtualServer) []api.VirtualServer {
	all = slices.Clone(all)
	for i, v := range all {
		all[i].RealServers = nil
		for _, r := range v.RealServers {
			all[i].RealServers = append(all[i].RealServers, api.RealServer{Address: r.Address, State: r.State, Weight: r.Weight})
		}
	}
	return all
}

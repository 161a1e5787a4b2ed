package examine

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/locate"
)

// databaseServer is this node's server of a group, with the other members' servers.
type databaseServer struct {
	driver database.Driver
	peers  []dbstate.Peer
}

// locateServers completes the host's requirements with the ports of its database servers. It leaves
// out a server that isn't found, which another check reports.
func (e *hostExam) locateServers(runDir string) (all []databaseServer) {
	for _, g := range ownGroups(e.conf, e.node) {
		if g.Database == nil || len(g.Members) < 2 {
			continue
		}
		at, err := databases.Locate(g, locate.Query{})
		if err != nil {
			continue
		}
		g.Database.Port, e.wants.Databases = at.Port, append(e.wants.Databases, at.Port)
		members := databases.AccountOf(e.conf, e.node, g)
		if driver, err := databases.Driver(g, at.Place, runDir, slog.New(slog.DiscardHandler), members); err == nil {
			isSelf := func(m dbstate.Peer) bool { return m.Node == e.node }
			all = append(all, databaseServer{driver, slices.DeleteFunc(slices.Clone(members.Members), isSelf)})
		}
	}
	return all
}

// findBlockedServers probes the other members' servers, and stops the drivers. A refused connection
// is no finding: that server may be down or not set up, which the status reports.
func (e *clusterExam) findBlockedServers(ctx context.Context) (blocked []doctor.Port) {
	for _, s := range e.servers {
		blocked = append(blocked, inParallel(s.peers, func(m dbstate.Peer) (p doctor.Port) {
			if result := s.driver.Greet(ctx, m, m.Address); result.Blocked {
				what := m.Address.String() + ": " + result.Failure
				p = doctor.Port{Peer: m.Node, Purpose: "replication", Address: m.Address, Err: errors.New(what)}
			}
			return p
		})...)
		s.driver.Stop()
	}
	return slices.DeleteFunc(blocked, func(p doctor.Port) bool { return p.Address == netip.AddrPort{} })
}

package history

import (
	"reflect"
	"slices"

	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/service"
)

// Services gathers the members' reports on their services, and caches their costly encodings. Only
// the event loop uses it.
type Services struct {
	catalog findings.Catalog
	own     findings.Reports // as they were packed last
	packed  []byte
	others  map[string]received // by node
}

// received is what a boot has published.
type received struct {
	findings string
	boot     arbiter.Boot
	reports  findings.Reports
}

// NewServices takes the configured lists by group.
func NewServices(lists map[string]service.List) *Services {
	return &Services{catalog: findings.NewCatalog(lists), others: map[string]received{}}
}

// Snapshot returns the value of [snapshot.Snapshot.Services].
func (s *Services) Snapshot(cl *snapshot.Cluster, groups []*snapshot.Group) map[string]findings.Reports {
	all := map[string]findings.Reports{cl.Self: ownReports(groups)}
	for name, n := range cl.Record.Nodes {
		if name == cl.Self || cl.Presence(name) != verdict.IsAlive {
			continue
		}
		if text, known := cl.Record.Findings[name], s.others[name]; text != known.findings || n.Boot != known.boot {
			s.others[name] = received{text, n.Boot, findings.Services(text, n.Boot, s.catalog)}
		}
		all[name] = s.others[name].reports
	}
	return all
}

// ownReports gives the marker in each of this node's reports the state of the addresses.
func ownReports(groups []*snapshot.Group) findings.Reports {
	out := findings.Reports{}
	for _, g := range groups {
		r := g.Services
		if len(r.Items) == 0 && r.FormerHook == "" {
			continue
		}
		r.Items = slices.Clone(r.Items)
		for i, item := range r.Items {
			switch {
			case item.Kind != service.KindAddresses:
			case g.Machine.Up:
				r.Items[i].State = service.Running
			default:
				r.Items[i].State = service.Stopped
			}
		}
		out[g.Name] = r
	}
	return out
}

// Pack encodes this node's reports in a snapshot, for [Publisher.Command].
func (s *Services) Pack(snap *snapshot.Snapshot) []byte {
	if own := snap.Services[snap.Cluster.Self]; !reflect.DeepEqual(own, s.own) {
		s.own, s.packed = own, findings.Pack(s.catalog, own)
	}
	return s.packed
}

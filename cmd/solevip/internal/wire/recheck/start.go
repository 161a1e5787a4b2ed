package recheck

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
)

// wouldFail makes a problem the reason why a node could not start a group.
func wouldFail(node, group string, p api.Problem) api.Problem {
	p.Code, p.Node, p.Group, p.RunOn = problem.StartWouldFail, node, group, node
	p.What = fmt.Sprintf("%s would fail to start on %s: %s", group, node, p.What)
	return p
}

// failsStart reports whether a problem is one of the promote hook, or of a required check that runs
// only on the holder. Any other check makes a backup unfit by itself.
func failsStart(conf config.Config, p config.Problem) bool {
	g, _ := conf.Group(p.Group)
	if p.Code == problem.FileDoubtful {
		return false
	}
	for i, c := range g.Checks {
		if p.Key == fmt.Sprintf("groups.%s.checks[%d].script.path", g.Name, i) {
			return c.HolderOnly && c.Weight == 0 && !c.Reverse
		}
	}
	return p.Key == "groups."+g.Name+".hooks.promote.path" && p.Code != problem.PathExposed // an exposed hook still runs
}

// starts is what the starts of a node's groups need, besides their programs.
type starts struct {
	env       *startup.Env
	withUnits []string            // groups; a unit may start only when a file in the run directory allows it
	links     map[string][]string // by group: the interfaces that no health check tracks
	addresses []vip.Address       // these need a route to their clients
	owners    []string            // the group of each address
}

func startsOf(env *startup.Env) starts {
	s := starts{env: env, links: map[string][]string{}}
	for _, g := range env.Conf.Groups {
		if !g.MayHold(env.Node) {
			continue
		}
		if slices.ContainsFunc(g.Services, func(s config.Service) bool { return s.Unit != "" }) {
			s.withUnits = append(s.withUnits, g.Name)
		}
		if env.Interface != nil || !g.Hooks.Promote.IsZero() || len(g.Services) > 0 {
			continue // a hook or a service may set up the network
		}
		s.links[g.Name] = untrackedLinks(env.Conf, g, env.Node)
		for _, a := range network.Routed(g, env.Node) {
			s.addresses, s.owners = append(s.addresses, a), append(s.owners, g.Name)
		}
	}
	return s
}

// untrackedLinks lists the interfaces of a group's addresses and required routes, without those
// whose loss makes the node unfit.
func untrackedLinks(conf config.Config, g config.Group, node string) []string {
	needed := map[string]bool{}
	for _, a := range network.BoundAddresses(g, node) {
		needed[a.Interface] = true
	}
	for _, in := range g.Instances {
		for _, r := range in.Routes {
			if name := r.Interface[node]; name != "" && !r.Optional {
				needed[name] = true
			}
		}
	}
	for _, in := range g.Instances {
		delete(needed, in.Interface[node])
		delete(needed, in.VirtualMAC.Name) // the start creates it
	}
	for _, l := range conf.TrackedLinks(g, node) {
		delete(needed, l.Name)
	}
	return slices.Sorted(maps.Keys(needed))
}

func (s starts) rehearse() []api.Problem { return slices.Concat(s.runDirectory(), s.network()) }

// runDirectory writes a file. A start goes on without the daemon's own files, but a unit needs an
// empty one.
func (s starts) runDirectory() (all []api.Problem) {
	dir := filepath.Join(s.env.Paths.RunDir, "write-test")
	defer os.RemoveAll(dir) // the next test can use what is left
	file := filepath.Join(dir, "file")
	errCreate := cmp.Or(os.MkdirAll(dir, 0o700), os.WriteFile(file, nil, 0o600))
	cause, failed := errors.AsType[*fs.PathError](cmp.Or(errCreate, os.WriteFile(file, []byte("\n"), 0o600)))
	if !failed {
		return nil
	}
	p := api.Problem{
		Code: problem.RunDirUnwritable, What: fmt.Sprintf("the run directory %s can't be written: %v", s.env.Paths.RunDir, cause.Err),
		Remedy: "make room there, or make it writable",
	}
	if errCreate == nil || len(s.withUnits) == 0 {
		return []api.Problem{p}
	}
	for _, group := range s.withUnits {
		all = append(all, wouldFail(s.env.Node, group, p))
	}
	return all
}

// network reports what would keep the addresses from coming up, or from reaching their clients. An
// error of the kernel proves nothing. The daemon itself reports on the groups that are up.
func (s starts) network() (all []api.Problem) {
	var links []net.Interface
	for _, g := range s.env.Conf.Groups {
		for _, name := range s.links[g.Name] {
			if links == nil {
				links, _ = net.Interfaces()
			}
			if links != nil && !slices.ContainsFunc(links, func(l net.Interface) bool { return l.Name == name }) {
				missing := api.Problem{
					Code: problem.InterfaceMissing, What: "there is no interface " + name,
					Remedy: "create the interface, or correct the configuration and reload",
				}
				all = append(all, wouldFail(s.env.Node, g.Name, missing))
			}
		}
	}
	if len(s.addresses) > 0 {
		reasons, _ := vip.WhyUnroutable(s.addresses)
		reachable := map[string]bool{} // the groups that would serve some of their clients
		for i, why := range reasons {
			reachable[s.owners[i]] = reachable[s.owners[i]] || why.IsZero()
		}
		for i, why := range reasons {
			switch group := s.owners[i]; {
			case why.IsZero():
			case reachable[group]:
				why.Node, why.Group = s.env.Node, group
				why.What = fmt.Sprintf("%s would lose some clients by a move to %s: %s", group, s.env.Node, why.What)
				all = append(all, why)
			default:
				all = append(all, wouldFail(s.env.Node, group, why))
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	held := daemon.Held(s.env.Paths.RunDir)
	return slices.DeleteFunc(all, func(p api.Problem) bool { return slices.Contains(held, p.Group) })
}

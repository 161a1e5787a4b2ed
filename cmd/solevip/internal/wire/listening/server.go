// Package listening keeps a database server closed at the addresses that the cluster doesn't need,
// and reports a server that doesn't listen where its clients arrive.
// It has the parts of db init, db detach, the server's unit and the daemon in that. Package exposure
// makes the decisions, and package portfilter enforces them.
package listening

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/exposure"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/portfilter"
)

// Server is a group's database server on this node.
type Server struct {
	driver      database.Installer
	node, group string
	unit        string // "" if a control program starts the server
	port        uint16
	file        policyFile

	cluster, required exposure.Set // see exposure.Facts
	endpoints         []endpoint
}

// New finds the addresses that a node needs by the configuration from a file.
func New(conf config.Config, file, node string, g config.Group, at locate.Found, driver database.Installer) *Server {
	s := &Server{driver: driver, node: node, group: g.Name}
	// Only the daemon knows --state-dir. Servers without a unit may belong to clusters that share
	// the machine, so their policy goes beside the configuration.
	if s.file = policyIn(filepath.Dir(file), node, g.Name); g.Database.Control == "" {
		s.unit, s.file = at.Unit, policyIn(app.DefaultStateDir, node, g.Name)
	}
	if s.unit != "" && !g.Database.PortOmitted {
		stored, _ := s.file.read() // the watcher reports a damaged file
		at.BackendPort = findBackendPort(at, stored)
	}
	s.port = cmp.Or(at.BackendPort, at.Port)
	required, optional := groupAddresses(conf, g.Name)
	required = append(required, g.Database.Addresses[node])
	self, _ := conf.Node(node)
	s.cluster = exposure.Of(slices.Concat(required, optional, balanced(conf, s.port), []netip.Addr{self.Address})...)
	if at.BackendPort == 0 { // otherwise the connections arrive at a proxy
		s.required = exposure.Of(required...)
	}
	s.endpoints = endpointsOf(conf, g.Name, at.Port, at.BackendPort != 0)
	return s
}

// findBackendPort returns the server's own port if the key port names a proxy's, and otherwise 0. A
// search can tell that only while the server runs. Until then the stored port counts, unless the
// server's configuration has another one.
func findBackendPort(at locate.Found, stored *exposure.Policy) uint16 {
	if at.PID != 0 || stored == nil {
		return at.BackendPort
	}
	if port := stored.Ports[0]; port != at.Port && cmp.Or(at.Configured.Port, port) == port {
		return port
	}
	return at.BackendPort
}

// groupAddresses lists the VIPs and node ports of a group and its readers.
func groupAddresses(conf config.Config, group string) (required, optional []netip.Addr) {
	for _, g := range conf.Groups {
		if g.Name == group || g.Reads == group {
			vips, optionalVIPs := vipsOf(g)
			targets, optionalTargets := nodePortTargets(g)
			required = slices.Concat(required, vips, targets)
			optional = slices.Concat(optional, optionalVIPs, optionalTargets)
		}
	}
	return required, optional
}

// balanced lists the addresses at which virtual servers deliver connections to a port: the real
// server's, and with direct routing or a tunnel also the virtual server's own.
func balanced(conf config.Config, port uint16) (all []netip.Addr) {
	for _, n := range conf.Cluster.Nodes {
		for _, v := range conf.VirtualServersOf(n.Name) {
			served := len(v.Marks) > 0
			for _, e := range v.Addresses {
				if at := e.AddrPort(); at.Port() == port || at.Port() == 0 {
					all, served = append(all, at.Addr()), true
				}
			}
			var targets []netip.AddrPort
			for _, r := range v.RealServers {
				targets = append(targets, r.Address.AddrPort())
			}
			if v.Sorry != nil {
				targets = append(targets, v.Sorry.Address.AddrPort())
			}
			for _, at := range targets {
				if at.Port() == port || at.Port() == 0 && served {
					all = append(all, at.Addr())
				}
			}
		}
	}
	return all
}

func (s *Server) coverage() coverage { return coverage{s.node, s.group, s.port, s.endpoints} }

// readFacts asks the server and the kernel. It leaves out the clients.
func (s *Server) readFacts(ctx context.Context) (f exposure.Facts, l database.Listening, err error) {
	f = exposure.Facts{Ports: []uint16{s.port}, Cluster: s.cluster, Required: s.required}
	l, err1 := s.driver.Listening(ctx)
	sockets, err2 := portfilter.Listeners(s.port)
	f.Stored, err = s.file.read()
	if err := cmp.Or(err1, err2, err); err != nil {
		return f, l, err
	}
	if l.ExtraPort != 0 {
		f.Ports = append(f.Ports, l.ExtraPort)
	}
	switch {
	case l.Written == nil:
	case l.Shared:
		f.Source = exposure.Either
	default:
		f.Source = exposure.Solevip
	}
	f.Wildcard, f.Bound = slices.Contains(l.Running, "*"), boundBy(sockets)
	if !f.Wildcard && f.Bound.HasWildcard() { // it may be mariadb.socket's, which db init disables
		f.Bound, err1 = resolve(ctx, l.Running)
	}
	f.Own, err2 = resolve(ctx, l.Own)
	if l.OwnUnknown && f.Stored != nil { // db init has read them from the server, before it wrote its own
		f.Own = f.Stored.Own
	}
	return f, l, cmp.Or(err1, err2)
}

func boundBy(sockets []portfilter.Listener) exposure.Set {
	var all []netip.Addr
	for _, l := range sockets {
		if all = append(all, l.Address.Addr()); l.DualStack {
			all = append(all, netip.IPv4Unspecified())
		}
	}
	return exposure.Of(all...)
}

// resolve returns the addresses that a setting stands for. Like PostgreSQL, it skips an unknown name.
func resolve(ctx context.Context, names []string) (exposure.Set, error) {
	var all []netip.Addr
	for _, name := range names {
		if name == "*" {
			return exposure.Everywhere(), nil
		}
		found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		if failure, is := errors.AsType[*net.DNSError](err); err != nil && (!is || !failure.IsNotFound) {
			return nil, err
		}
		all = append(all, found...)
	}
	return exposure.Of(all...), nil
}

// policyFile is the path of a stored [exposure.Policy].
type policyFile string

func policyIn(dir, node, group string) policyFile {
	return policyFile(filepath.Join(dir, "listen-"+node+"-"+group+".json"))
}

// read returns nil if there is no policy.
func (f policyFile) read() (*exposure.Policy, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		return nil, nil // only root sets a server up
	} else if err != nil {
		return nil, err
	}
	var p exposure.Policy
	if err := json.Unmarshal(text, &p); err != nil || len(p.Ports) == 0 {
		return nil, fmt.Errorf("%s is damaged; remove it, and run solevip db init", f)
	}
	return &p, nil
}

func (f policyFile) write(p exposure.Policy) error {
	text, err := json.Marshal(p)
	if err := cmp.Or(err, os.MkdirAll(filepath.Dir(string(f)), 0o700)); err != nil {
		return err
	}
	return durable.WriteFile(string(f), text)
}

// tableOf avoids the guard's prefix, by which a daemon recognizes other clusters on its machine.
func tableOf(group string) portfilter.Table { return portfilter.Table{Name: "listen_solevip_" + group} }

// Enforce applies the stored policy, before and after a start of the server. The table covers the
// sockets that don't exist yet. The daemon removes it when they have their filter.
//
// Port is the one in the server's configuration, or 0. The operator may just have changed it.
func Enforce(node, group string, port uint16) error {
	file := policyIn(app.DefaultStateDir, node, group)
	p, err := file.read()
	if err != nil || p == nil || p.Detached || p.Allowed().IsEverywhere() {
		return err
	}
	var unsaved error
	// The server's user may choose the port, and must not get another program's filtered.
	if taken, _ := portfilter.Listeners(port); port != 0 && len(taken) == 0 && !slices.Contains(p.Ports, port) {
		p.Ports = append(p.Ports, port)
		unsaved = file.write(*p)
	}
	noTable := tableOf(group).Install(p.Ports, p.Allowed())
	sockets, err := portfilter.Listeners(p.Ports...)
	return errors.Join(unsaved, noTable, err, portfilter.Attach(sockets, p.Allowed()))
}

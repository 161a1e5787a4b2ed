package ledgers

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
)

// kind is where the ledger is kept.
type kind string

const (
	embedded kind = "raft"
	remotely kind = "remote"
)

var (
	kinds = []kind{embedded, remotely}
	ttls  = []time.Duration{1500 * time.Millisecond, 3 * time.Second, 5 * time.Second, 10 * time.Second}
)

// plan is the cluster of a history.
type plan struct {
	kind              kind
	seed              uint64
	timing            config.Timing // of members and arbiters alike
	members, arbiters int
	groups            []string
	failsafe          bool
}

func (k kind) plan(seed uint64) plan {
	dice := rand.New(rand.NewPCG(seed, 0))
	ttl := oneOf(dice, ttls...)
	if seed <= firstSeeds { // a short run has them all
		ttl = ttls[seed%uint64(len(ttls))]
	}
	p := plan{kind: k, seed: seed, timing: defaults(ttl), members: 2, arbiters: 1}
	p.groups = []string{"db", "web"}[:1+dice.IntN(2)]
	switch size := dice.IntN(8); {
	case k == remotely:
		p.arbiters = 3
	case size == 0:
		p.members, p.arbiters = 3, 0
	case size == 1:
		p.members, p.arbiters = 3, 2
	}
	return p
}

func (p plan) String() string {
	return fmt.Sprintf("%s, seed %d: %d members, %d arbiters, groups %v, failsafe %v, %+v", p.kind, p.seed, p.members, p.arbiters, p.groups, p.failsafe, p.timing)
}

// defaults are the times of a file that names only the ttl.
func defaults(ttl time.Duration) config.Timing {
	c, err := config.Parse("solevip.yaml", fmt.Appendf(nil, `
cluster:
  name: shop
  insecure: true
  nodes: {a: {address: 10.0.0.1}, b: {address: 10.0.0.2}, x: {address: 10.0.0.3, role: arbiter}}
ledger: {ttl: %v}
groups:
  db:
    protection: lease
    priority: {a: 200, b: 100}
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.1.1/24]}]
`, ttl), config.Options{Files: config.SkipFiles})
	if err != nil {
		panic(err)
	}
	return c.Timing
}

// build makes the machines: the members a, b and c, and the arbiters x, y and z.
func (w *world) build() {
	p := w.plan
	for i, name := range "abc"[:p.members] + "xyz"[:p.arbiters] {
		m := &machine{w: w, name: string(name), address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), arbiter: i >= p.members, cluster: "shop"}
		m.votes = m.arbiter || p.kind == embedded
		w.machines = append(w.machines, m)
		if !m.arbiter {
			w.members = append(w.members, m)
		}
		if m.votes {
			w.voters = append(w.voters, m)
		}
	}
	w.net = network{w: w, paths: map[[2]*machine]*path{}}
	w.audit = newAudit(w)
	if p.kind == remotely {
		w.certify()
	}
}

// certify makes the arbiters a cluster of their own, and the members its guests.
func (w *world) certify() {
	dir := filepath.Join(w.dir, "pki")
	_, err := cert.Init(dir, "arbiters")
	w.must(err)
	for _, m := range w.machines {
		var f cert.Files
		load := cert.LoadGuest
		if m.arbiter {
			m.cluster, load = "arbiters", cert.Load
			f, err = cert.Issue(dir, m.name)
		} else {
			f, err = cert.Admit(dir, m.cluster, m.name)
		}
		w.must(err)
		m.tls, err = load(f.CA, f.Cert, f.Key)
		w.must(err)
	}
}

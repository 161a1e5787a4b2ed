package keepalived

import (
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
)

var seeds = flag.Uint64("seeds", 600, "how many sets of files each property test makes")

// forSeeds tries a property, and stops after a few failures, each with its files.
func forSeeds(t *testing.T, property func(dice) (files []string, err error)) {
	failures := 0
	for seed := uint64(0); seed < *seeds && failures < 3; seed++ {
		if files, err := property(newDice(seed)); err != nil {
			failures++
			t.Errorf("seed %d: %v\n%s", seed, err, strings.Join(files, "\n---- the next router\n"))
		}
	}
}

// TestAnyFilesPassCheck imports made-up routers, alone and with others that are like them or not at all.
func TestAnyFilesPassCheck(t *testing.T) {
	forSeeds(t, func(d dice) ([]string, error) {
		files := d.routers()
		return files, keepsPromises(files)
	})
}

// TestChangedStoriesPassCheck imports the files of testdata with a few lines changed.
func TestChangedStoriesPassCheck(t *testing.T) {
	var all []string
	names, _ := filepath.Glob("testdata/*/*.conf")
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(b))
	}
	forSeeds(t, func(d dice) ([]string, error) {
		i := d.IntN(len(all) - 1) // the routers of a pair follow each other
		files := []string{d.mutate(all[i]), d.mutate(all[i+d.IntN(2)])}
		return files, keepsPromises(files)
	})
}

// importTexts imports files of the routers r0, r1 and so on.
func importTexts(files []string) (Result, []Source, Options, error) {
	texts := map[string]string{}
	var sources []Source
	for i, text := range files {
		sources = append(sources, Source{Path: fmt.Sprintf("r%d.conf", i)})
		texts[sources[i].Path] = text
	}
	res, err := Import(sources, memory(texts))
	return res, sources, memory(texts), err
}

// keepsPromises says what is wrong with the import of any files: check takes the result, and unicast stays unicast.
func keepsPromises(files []string) error {
	res, sources, o, err := importTexts(files)
	if err != nil || len(res.File) > config.MaxBytes {
		return nil // the command says why, and writes nothing
	}
	c, err := config.Parse("solevip.yaml", res.File, config.Options{})
	for _, g := range c.Groups {
		for _, in := range g.Instances {
			err = errors.Join(err, staysUnicast(in, res, instancesIn(sources, o)))
		}
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, res.File)
	}
	return nil
}

// instancesIn are the vrrp_instance blocks of files, and nil where conditions make several routers of one.
func instancesIn(sources []Source, o Options) (all []statement) {
	for _, s := range sources {
		r := &reader{o: o, home: homeOf(s.Path), macros: map[string]string{}, log: &journal{}}
		if ids, _ := conditions(s.Path, o); len(ids) > 0 || r.file(s.Path, 0) != nil {
			return nil
		}
		all = append(all, withKeyword(parse(r.lines, r.log), "vrrp_instance")...)
	}
	return all
}

func withKeyword(all []statement, keyword string) []statement {
	return slices.DeleteFunc(slices.Clone(all), func(s statement) bool { return s.keyword() != keyword })
}

// staysUnicast wants a reason for a multicast instance: a block with its number that has no unicast_peer, or one that
// has no peer which keepalived could use, and a note that says so.
func staysUnicast(in config.Instance, res Result, blocks []statement) error {
	numbered := func(s statement) bool { n, _ := strconv.Atoi(s.word(0)); return n == int(in.VRID) }
	usable := func(s statement) bool {
		host, _, _ := strings.Cut(s.keyword(), "/")
		a, err := netip.ParseAddr(host)
		return err == nil && a.Is6() == in.IPv6() && !a.Is4In6() && a.Zone() == "" && (a.IsGlobalUnicast() || a.IsLinkLocalUnicast())
	}
	reported := func(s statement) bool {
		return slices.ContainsFunc(res.Notes, func(n Note) bool { return n.Place == s.at && n.Fate == Changed })
	}
	explains := func(b statement) bool {
		lists := withKeyword(b.body, "unicast_peer")
		hasPeer := slices.ContainsFunc(lists, func(l statement) bool { return slices.ContainsFunc(l.body, usable) })
		return slices.ContainsFunc(withKeyword(b.body, "virtual_router_id"), numbered) &&
			(len(lists) == 0 || !hasPeer && slices.ContainsFunc(lists, reported))
	}
	if in.Unicast || blocks == nil || slices.ContainsFunc(blocks, explains) {
		return nil
	}
	return fmt.Errorf("virtual router %d became multicast", in.VRID)
}

// machine is a router with two addresses, of which keepalived sends from the first unless its file names one.
type machine struct {
	first, listed netip.Addr
	named         bool // its file has listed as unicast_src_ip
	checks        bool
	ttl           int // with which the others' adverts arrive
}

// sends is the source of its keepalived's adverts.
func (m machine) sends() netip.Addr {
	if m.named {
		return m.listed
	}
	return m.first
}

// unicastRouters makes the files of routers that work together under keepalived, in the ways that people write them.
func unicastRouters(d dice) (machines []machine, files []string) {
	network, length := "10.0.0.", d.pick("", "/24")
	if d.IntN(3) == 0 {
		network, length = "2001:db8::", d.pick("", "/64")
	}
	checks, listsItself := d.IntN(3) == 0, d.IntN(3) == 0
	for i := range 2 + d.IntN(2) {
		m := machine{first: netip.MustParseAddr(fmt.Sprint(network, 1+i)), named: d.IntN(2) == 0, checks: checks, ttl: 64 - d.IntN(2)}
		if m.listed = m.first; (m.named || !checks) && d.IntN(2) == 0 {
			m.listed = netip.MustParseAddr(fmt.Sprint(network, 11+i))
		}
		machines = append(machines, m)
	}
	for _, m := range machines {
		lines, limit := "", ""
		if m.named {
			lines = fmt.Sprint("unicast_src_ip ", m.listed, length, "\n")
		}
		if checks && d.IntN(2) == 0 {
			lines += "check_unicast_src\n"
		} else if checks {
			limit = fmt.Sprint(" min_ttl ", m.ttl)
		}
		lines += "unicast_peer {\n"
		for _, peer := range machines {
			if peer != m || listsItself {
				lines += fmt.Sprint(peer.listed, length, limit, "\n")
			}
		}
		files = append(files, vi("A", "eth0", "1", network+"100", lines+"}"))
	}
	return machines, files
}

// TestEachRouterHearsKeepalived imports some or all files of unicast routers. On each of these solevip sends to all the others, and
// accepts what their keepalived sends. It checks sources wherever keepalived did, or all of them are known.
func TestEachRouterHearsKeepalived(t *testing.T) {
	forSeeds(t, func(d dice) ([]string, error) {
		machines, files := unicastRouters(d)
		files = files[:1+d.IntN(len(files))]
		res, _, _, err := importTexts(files)
		if err != nil {
			return files, err
		}
		c, err := config.Parse("solevip.yaml", res.File, config.Options{})
		if err != nil {
			return files, err
		}
		in := c.Groups[0].Instances[0]
		for i := range files {
			err = errors.Join(err, hearsAll(in, fmt.Sprint("r", i), machines[i], machines))
		}
		allNamed := len(files) == len(machines) && !slices.ContainsFunc(machines, func(m machine) bool { return !m.named })
		if in.UnicastAnySource && (machines[0].checks || allNamed) {
			err = errors.Join(err, errors.New("sources aren't checked"))
		}
		if err != nil {
			return files, fmt.Errorf("%w\n%s", err, res.File)
		}
		return nil, nil
	})
}

func hearsAll(in config.Instance, node string, me machine, all []machine) (err error) {
	least := map[netip.Addr]uint8{} // by peer
	for name, a := range in.UnicastAddresses {
		least[a] = in.UnicastMinTTL[name]
	}
	for _, a := range in.UnicastPeers {
		least[a] = in.UnicastMinTTL[node]
	}
	if own, given := in.UnicastAddresses[node]; given && own != me.listed {
		err = fmt.Errorf("%s is at %v, not at %v", node, me.listed, own)
	}
	for _, m := range all {
		_, sendsTo := least[m.listed]
		ttl, accepts := least[m.sends()]
		if m != me && (!in.Unicast || !sendsTo || !accepts && !in.UnicastAnySource || int(ttl) > me.ttl) {
			err = errors.Join(err, fmt.Errorf("%s doesn't send to %v, or doesn't accept %v with TTL %d", node, m.listed, m.sends(), me.ttl))
		}
	}
	return err
}

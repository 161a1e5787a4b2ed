package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/screen"
)

const (
	// A screen stops requests for screenLasts after its last renewal, so a dead daemon doesn't
	// block them for ever.
	screenLasts, screenRenewal = 15 * time.Second, 5 * time.Second
	// loginLasts is how long a connection counts as logging in. A slower one is named again.
	loginLasts = 5 * time.Second
	// newLasts is how long a connection counts as new.
	newLasts = 3 * time.Second
	// passLasts is how long the client's own repetition of a request passes too.
	passLasts = 5 * time.Second

	screenPrefix = "screen_"
)

// These are the key types for the remote end of a connection, and for a TCP sequence number.
var (
	remote4  = nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService)
	remote6  = nftables.MustConcatSetType(nftables.TypeIP6Addr, nftables.TypeInetService)
	sequence = func() nftables.SetDatatype {
		t := nftables.TypeInteger
		t.Bytes = 4
		return t
	}()
)

// remotes are the sets for the remote ends of IPv4 and of IPv6 connections.
type remotes [2]*nftables.Set

// screenLayout has the sets and chains of one port's screen. The sets outlast the chains.
type screenLayout struct {
	port               uint16
	exempt, login, new remotes
	passed             *nftables.Set // the sequence numbers of requests that may reach the server
	timer              *nftables.Set // has the port while the daemon renews the screen
	in, out            *nftables.Chain
}

func (l *layout) screen(port uint16) screenLayout {
	n := strconv.Itoa(int(port))
	both := func(name string, byKernel bool) remotes {
		return remotes{
			{Table: l.inet, Name: name + "4_" + n, KeyType: remote4, HasTimeout: byKernel, Dynamic: byKernel},
			{Table: l.inet, Name: name + "6_" + n, KeyType: remote6, HasTimeout: byKernel, Dynamic: byKernel},
		}
	}
	timed := func(name string, key nftables.SetDatatype) *nftables.Set {
		return &nftables.Set{Table: l.inet, Name: name + n, KeyType: key, HasTimeout: true}
	}
	in, out := *l.input, *l.output
	in.Name, out.Name = screenPrefix+n, screenPrefix+n+"_out"
	// The node's firewall must judge a request first, because it would trust the daemon's copy.
	in.Priority = nftables.ChainPriorityRef(afterNAT)
	return screenLayout{
		port: port, exempt: both("exempt", false), login: both("login", true), new: both("new", true),
		passed: timed("passed_", sequence), timer: timed("screened_", nftables.TypeInetService), in: &in, out: &out,
	}
}

func (b *batch) addSets(all ...*nftables.Set) {
	for _, s := range all {
		b.addSet(s)
	}
}

func (b *batch) flushRemotes(sets remotes) {
	b.flushSet(sets[0])
	b.flushSet(sets[1])
}

func (b *batch) alterRemotes(kind uint16, sets remotes, ends []netip.AddrPort, timeout time.Duration) {
	var keys [2][][]byte
	for _, end := range slices.Compact(slices.SortedFunc(slices.Values(ends), netip.AddrPort.Compare)) {
		family := 0
		if end.Addr().Is6() {
			family = 1
		}
		key := binary.BigEndian.AppendUint16(end.Addr().AsSlice(), end.Port())
		keys[family] = append(keys[family], append(key, 0, 0)) // each field fills whole registers
	}
	for family, set := range sets {
		b.alterKeys(kind, set, keys[family], timeout)
	}
}

// screened is what the kernel has of a port's screen.
type screened struct {
	stops   [3]bool // see stopsOf
	exempt  []netip.AddrPort
	renewed time.Duration
}

func stopsOf(r screen.Rules) [3]bool { return [3]bool{r.Cancels, r.NewConnections, r.Logins} }

// Screen puts rules into force in one transaction, and returns the connections that they have freed
// from a hold. Stopped requests are copied to the netfilter log group with the port's number. Repeat
// the call every few seconds: it renews the screen, and restores it after an installation.
func (p *Ports) Screen(port uint16, r screen.Rules, now time.Duration) (freed []netip.AddrPort, err error) {
	var b batch
	s := p.layout.screen(port)
	was, known := p.screens[port]
	is := screened{stopsOf(r), slices.Clone(r.Exempt), was.renewed}
	rewrites := !known || is.stops != was.stops
	if rewrites {
		b.addSets(slices.Concat(s.exempt[:], s.login[:], s.new[:], []*nftables.Set{s.passed, s.timer})...)
		ruleWriter{p.layout, &b}.replaceScreenRules(s, r)
	}
	// Without a rule that stops its requests, a connection stays exempt only while it is named.
	if !r.Logins && (rewrites || p.unwatched[port]) {
		b.flushRemotes(s.login)
	}
	b.alterRemotes(unix.NFT_MSG_NEWSETELEM, s.login, r.LoggingIn, loginLasts)
	if !known {
		b.flushRemotes(s.exempt)
	}
	added := without(is.exempt, was.exempt)
	b.alterRemotes(unix.NFT_MSG_DELSETELEM, s.exempt, without(was.exempt, is.exempt), 0)
	b.alterRemotes(unix.NFT_MSG_NEWSETELEM, s.exempt, added, 0)
	if r.Active() && (rewrites || now-was.renewed >= screenRenewal) {
		b.flushSet(s.timer)
		b.alterPorts(unix.NFT_MSG_NEWSETELEM, s.timer, []uint16{port}, screenLasts)
		is.renewed = now
	}
	if len(b.messages) == 0 {
		return nil, nil
	}
	delete(p.screens, port) // after a failure, all is written again
	if rewrites {
		err = p.rewriteScreen(s, &b, r.Active())
	} else {
		err = p.baseline.commitElements(b.messages)
	}
	if err != nil {
		return nil, err
	}
	p.screens[port], p.unwatched[port] = is, !r.Logins && len(r.LoggingIn) > 0
	return append(added, r.LoggingIn...), nil
}

func (p *Ports) rewriteScreen(s screenLayout, b *batch, active bool) error {
	if err := p.commit(s.in, b); err != nil {
		return err
	}
	if p.baseline.forgetChain(s.in); active {
		return p.baseline.recordChain(s.in)
	}
	return nil
}

func without(all, some []netip.AddrPort) []netip.AddrPort {
	return slices.DeleteFunc(slices.Clone(all), func(a netip.AddrPort) bool { return slices.Contains(some, a) })
}

// Exempt lists the connections that a hold of the port spares, as far as this process has named them.
func (p *Ports) Exempt(port uint16) []netip.AddrPort { return slices.Clone(p.screens[port].exempt) }

// Pass lets stopped requests reach the server when they are sent again.
func (p *Ports) Pass(port uint16, requests []screen.Request) error {
	var b batch
	var clients []netip.AddrPort
	var numbers [][]byte
	for _, r := range requests {
		if numbers = append(numbers, binary.BigEndian.AppendUint32(nil, r.Sequence)); !r.Login {
			clients = append(clients, r.From)
		}
	}
	s := p.layout.screen(port)
	b.alterRemotes(unix.NFT_MSG_NEWSETELEM, s.login, clients, loginLasts) // a missing element can't be deleted
	b.alterRemotes(unix.NFT_MSG_DELSETELEM, s.login, clients, 0)
	b.alterKeys(unix.NFT_MSG_NEWSETELEM, s.passed, numbers, passLasts)
	return p.baseline.commitElements(b.messages)
}

// RemoveScreens removes the screens that an earlier process left, except on the ports to keep.
func (p *Ports) RemoveScreens(keep func(port uint16) bool) error {
	chains, err := p.conn.inetChains()
	for _, name := range chains {
		number, is := strings.CutPrefix(name, screenPrefix)
		if port, invalid := strconv.ParseUint(number, 10, 16); is && invalid == nil && !keep(uint16(port)) {
			if _, failed := p.Screen(uint16(port), screen.Rules{}, 0); failed != nil {
				err = errors.Join(err, fmt.Errorf("remove the screen of port %d: %w", port, failed))
			}
		}
	}
	return err
}

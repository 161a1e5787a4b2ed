package listening

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/exposure"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/nstest"
)

const own, vipAddress, other = "10.99.0.1", "10.99.0.100", "10.99.0.2"

// setting stands for a server's files. The sockets, the filter and the table are real.
type setting struct {
	database.Installer // nil: the watcher calls only the two methods below

	now   database.Listening
	inUse bool
}

func (s *setting) Listening(context.Context) (database.Listening, error)            { return s.now, nil }
func (s *setting) PlanListening(context.Context, []string) ([]database.Step, error) { return nil, nil }

type node struct {
	*testing.T
	*setting
	watcher *Watcher
}

func setOf(addresses ...string) (s exposure.Set) {
	for _, a := range addresses {
		s = exposure.Union(s, exposure.Of(netip.MustParseAddr(a)))
	}
	return s
}

// newNode has a server whose wildcard solevip has written, with a policy from before the VIP was added.
func newNode(t *testing.T) node {
	nstest.Enter(t)
	nstest.Run(t, "ip addr add "+vipAddress+"/24 dev wire; ip addr add "+other+"/24 dev wire")
	files := &setting{now: database.Listening{
		Running: []string{"*"}, Written: []string{"*"}, Own: []string{"127.0.0.1"},
	}}
	s := &Server{
		driver: files, node: "db1", group: "orders", unit: "mysql.service", port: 3306,
		file:    policyFile(filepath.Join(t.TempDir(), "policy")),
		cluster: setOf(own, vipAddress), required: setOf(own, vipAddress),
		endpoints: []endpoint{{group: "orders", addresses: setOf(vipAddress), port: 3306}},
	}
	nstest.Check(t, s.file.write(exposure.Policy{Ports: []uint16{3306}, Cluster: setOf(own)}))
	inUse := func(context.Context) bool { return files.inUse }
	return node{t, files, NewWatcher(s, inUse, connect, slog.New(slog.DiscardHandler))}
}

// connect takes an accepted connection for a greeting.
func connect(_ context.Context, at netip.AddrPort) dbstate.Greeting {
	c, err := net.DialTimeout("tcp", at.String(), 3*time.Second)
	if err != nil {
		return dbstate.Greeting{Failure: err.Error()}
	}
	c.Close()
	return dbstate.Greeting{}
}

func (n node) start(address string) net.Listener {
	var c net.ListenConfig
	c.SetMultipathTCP(false) // like the servers
	return nstest.Must(c.Listen(n.Context(), "tcp", address+":3306"))
}

// check runs the watcher for a number of rounds, and compares its problems.
func (n node) check(rounds int, want ...problem.Code) {
	n.Helper()
	for range rounds {
		n.watcher.check(n.Context())
	}
	got := n.watcher.Problems()
	if !slices.EqualFunc(got, want, func(p problem.Problem, code problem.Code) bool { return p.Code == code }) {
		n.Fatalf("problems: %v, want %v", got, want)
	}
}

func (n node) expectOpen(want ...string) {
	n.Helper()
	for _, a := range []string{own, vipAddress, other} {
		patience := 50 * time.Millisecond
		if slices.Contains(want, a) {
			patience = time.Minute
		}
		c, err := net.DialTimeout("tcp", a+":3306", patience)
		if err == nil {
			c.Close()
		}
		if slices.Contains(want, a) != (err == nil) {
			n.Fatalf("connection to %s: %v; want only %v open", a, err, want)
		}
	}
}

func (n node) expectTable(want bool) {
	n.Helper()
	if tables := nstest.Run(n, "nft list tables"); strings.Contains(tables, "listen_solevip_orders") != want {
		n.Fatalf("tables: %q", tables)
	}
}

func TestAServerThatStartsOutsideItsUnitIsNeverOpen(t *testing.T) {
	n := newNode(t)
	for range 2 {
		n.check(1)
		nstest.Run(t, "nft flush ruleset")
		n.check(1)
		server := n.start("")
		n.expectOpen(own, vipAddress)
		n.check(1)
		n.expectTable(true) // a second socket may follow
		n.check(1)
		n.expectTable(false)
		n.expectOpen(own, vipAddress)
		server.Close()
	}
}

func TestTheOperatorsFileOpensAndClosesAddresses(t *testing.T) {
	n := newNode(t)
	defer n.start("").Close()
	for _, value := range []string{other, "127.0.0.1", "*", "127.0.0.1"} {
		n.now.Own = []string{value}
		if n.check(rereadEvery + 3); value == "127.0.0.1" {
			n.expectOpen(own, vipAddress)
		} else {
			n.expectOpen(own, vipAddress, other)
		}
	}
}

func TestUnreadableFilesCloseNoAddress(t *testing.T) {
	n := newNode(t)
	defer n.start("").Close()
	n.now.Own = []string{other}
	n.check(rereadEvery + 3)
	n.now.Own, n.now.OwnUnknown = nil, true
	n.check(rereadEvery + 3)
	n.expectOpen(own, vipAddress, other)
}

func TestAnUpgradeClosesNothing(t *testing.T) {
	n := newNode(t)
	nstest.Check(t, os.Remove(string(n.watcher.server.file)))
	defer n.start("").Close()
	n.check(3, problem.DatabaseOpenEverywhere)
	n.expectOpen(own, vipAddress, other)
	n.now.Own = []string{"0.0.0.0"}
	n.check(rereadEvery)
}

func TestAServerThatLacksTheVIPIsReported(t *testing.T) {
	n := newNode(t)
	for _, address := range []string{own, "127.0.0.1"} {
		server := n.start(address)
		n.check(2, problem.DatabaseNotListening)
		server.Close()
	}
	nstest.Check(t, os.Remove(string(n.watcher.server.file)))
	n.now.Written = nil
	defer n.start("127.0.0.1").Close()
	n.check(2) // db init is still to come
	n.inUse = true
	n.check(1, problem.DatabaseNotListening)
}

func TestOnlyAMissingEndpointShutsClientsOut(t *testing.T) {
	n := newNode(t)
	s := n.watcher.server
	readers := config.Group{Name: "readers", NodePort: 5001}
	s.endpoints = append(s.endpoints, endpoint{group: "readers", addresses: setOf(other), port: 3306})
	expect := func(group string, shutsOut bool, code problem.Code) {
		t.Helper()
		n.check(2, code)
		if p := n.watcher.Problems()[0]; p.Group != group || p.LacksListener() != shutsOut {
			t.Fatalf("%+v", p)
		}
	}
	defer n.start(vipAddress).Close()
	expect("readers", true, problem.DatabaseNotListening)
	defer n.start(other).Close()
	expect("orders", false, problem.DatabaseNotListening) // only replication lacks its address
	s.endpoints = append(s.endpoints, nodePortOf(readers, 3306))
	expect("readers", true, problem.NodePortUnserved)
	if found := UnservedNodePort(readers, "db1", 3306); len(found) != 1 {
		t.Errorf("a command finds %v", found)
	}
	if found := UnservedNodePort(readers, "db1", 3307); len(found) != 0 {
		t.Errorf("of a server that is down, a command finds %v", found)
	}
}

func TestAVIPThatAnswersWithoutASocketShutsNobodyOut(t *testing.T) {
	n := newNode(t)
	defer n.start(own).Close()
	expect := func(rounds int, shutsOut bool) {
		t.Helper()
		if n.check(rounds, problem.DatabaseNotListening); n.watcher.Problems()[0].LacksListener() != shutsOut {
			t.Fatalf("%+v", n.watcher.Problems())
		}
	}
	expect(2, true)
	nstest.Run(t, "nft 'table ip test { chain out { type nat hook output priority -100; ip daddr "+
		vipAddress+" dnat to "+own+"; }; }'")
	expect(greetEvery, false)
	nstest.Run(t, "ip addr del "+vipAddress+"/24 dev wire") // an answer would now be the holder's
	expect(1, true)
}

func TestNoSocketCountsOnlyWithTheServersOwnWord(t *testing.T) {
	n := newNode(t)
	n.inUse = true
	n.check(askSilentEvery) // it may run in a container
	n.now.Disabled = "skip_networking"
	n.check(rereadEvery+askSilentEvery, problem.DatabaseNotListening)
	defer n.start("").Close()
	n.check(1)
}

func TestADetachedServerGetsNoTable(t *testing.T) {
	n := newNode(t)
	nstest.Check(t, n.watcher.server.file.write(exposure.Policy{Ports: []uint16{3306}, Detached: true}))
	n.check(2)
	n.expectTable(false)
}

func TestEarlierFactsDontUndoDBInit(t *testing.T) {
	n := newNode(t)
	defer n.start("").Close()
	n.check(3)
	narrow := nstest.Must(n.watcher.server.file.read())
	n.now.Own = []string{"*"}
	n.check(rereadEvery + 3)
	n.expectOpen(own, vipAddress, other)
	n.now.Own = []string{"127.0.0.1"}
	nstest.Check(t, n.watcher.server.file.write(*narrow))
	n.check(2)
	n.expectOpen(own, vipAddress)
}

package mysqlclients

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/need"
)

func manyClients() (clients []dbstate.Client) {
	for i := range byte(40) {
		clients = append(clients, dbstate.Client{Addr: netip.AddrFrom4([4]byte{10, 0, 0, i + 1}), User: "app"})
	}
	return clients
}

func serverWith(host string) *server {
	return &server{dialect: MySQL, resolvesNames: true, accounts: []account{{user: "app", host: host}}}
}

func TestOnlyAccountsWithNamesCostALookUpForEachClient(t *testing.T) {
	for host, want := range map[string]int32{"10.0.%": 1, "fd00::%": 1, "localhost": 1, "%.shop.test": 40} {
		synctest.Test(t, func(t *testing.T) {
			var cache nameCache
			var count atomic.Int32
			lookUp := func(context.Context, netip.Addr) (string, error) { count.Add(1); return "", nil }
			for _, step := range []struct {
				pause time.Duration
				want  int32
			}{{0, want}, {5 * time.Second, want}, {time.Minute, 2 * want}} {
				time.Sleep(step.pause)
				if _, err := cache.resolve(t.Context(), lookUp, serverWith(host), manyClients()); err != nil {
					t.Fatal(err)
				}
				if count.Load() != step.want {
					t.Errorf("%s, after %v: %d lookups, want %d", host, step.pause, count.Load(), step.want)
				}
			}
		})
	}
}

func TestADeadResolverIsOneFindingAndOneWait(t *testing.T) {
	for _, host := range []string{"%", "%.shop.test"} {
		synctest.Test(t, func(t *testing.T) {
			hang := func(ctx context.Context, _ netip.Addr) (string, error) { <-ctx.Done(); return "", ctx.Err() }
			s, began := serverWith(host), time.Now()
			s.accounts = append(s.accounts, account{user: "app", host: "%"})
			var err error
			s.names, err = new(nameCache).resolve(t.Context(), hang, s, manyClients())
			found := s.findRefusals(manyClients())
			if err != nil || len(found) != 1 || found[0].Needs != "name lookups" || time.Since(began) != lookUpTime {
				t.Errorf("%s: %+v, %v after %v", host, found, err, time.Since(began))
			}
		})
	}
}

func TestALookUpThatCannotRunIsNoPass(t *testing.T) {
	broken := func(context.Context, netip.Addr) (string, error) { return "", errors.New("no getent") }
	if _, err := new(nameCache).resolve(t.Context(), broken, serverWith("%.shop.test"), manyClients()); err == nil {
		t.Error("no error")
	}
}

func TestSystemLookUpReadsTheHostsFile(t *testing.T) {
	need.Programs(t, "getent")
	name, err := SystemLookUp(t.TempDir())(t.Context(), netip.MustParseAddr("127.0.0.1"))
	if err != nil || !strings.HasPrefix(name, "localhost") {
		t.Errorf("got %q, %v", name, err)
	}
}

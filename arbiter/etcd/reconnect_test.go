package etcd

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/solevip/solevip/test/kit/arbitertest"
)

// shell stands in for a member where only the connections matter: etcd can't run in virtual time.
type shell struct {
	pb.UnimplementedKVServer
	pb.UnimplementedAuthServer
	pb.UnimplementedMaintenanceServer
	electing atomic.Bool // requests hang, but for the member's own status
}

func (s *shell) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	if s.electing.Load() {
		<-ctx.Done()
	}
	return &pb.RangeResponse{}, ctx.Err()
}

func (*shell) Authenticate(context.Context, *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	return &pb.AuthenticateResponse{Token: "token"}, nil
}

func (*shell) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{}, nil
}

// overFabric connects a node to three members in virtual time, with etcd's client and gRPC.
func overFabric(t *testing.T, user string, test func(t *testing.T, l *Ledger, net *arbitertest.Fabric, s *shell, o arbitertest.Outage)) {
	synctest.Test(t, func(t *testing.T) {
		net, s := arbitertest.NewFabric(), &shell{}
		o := Options{TTL: 3 * time.Second, User: user, Password: user, Log: slog.New(slog.DiscardHandler), dial: net.Dialer("node")}
		for _, name := range []string{"m0", "m1", "m2"} {
			server := grpc.NewServer()
			pb.RegisterKVServer(server, s)
			pb.RegisterAuthServer(server, s)
			pb.RegisterMaintenanceServer(server, s)
			go server.Serve(net.Listen(name))
			defer server.Stop()
			o.Endpoints = append(o.Endpoints, "http://"+name+":2379")
		}
		defer net.Close()
		l := &Ledger{timing: timingFor(o.TTL)}
		l.lifetime, l.stop = context.WithCancel(t.Context())
		var err error
		if l.ends, err = newEndpoints(&o, l.timing); err != nil {
			t.Fatal(err)
		}
		defer l.ends.close()
		defer l.stop()
		test(t, l, net, s, arbitertest.Outage{TTL: o.TTL, Renew: func(ctx context.Context) error {
			return l.repeat(ctx, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.Get(ctx, "key")
				return err
			})
		}})
	})
}

func sever(net *arbitertest.Fabric, members ...string) {
	for _, m := range members {
		net.Cut("node", m)
		net.Cut(m, "node")
	}
}

// Only the last endpoint comes back.
func TestANodeIsBackWithinItsReconnection(t *testing.T) {
	for name, user := range map[string]string{"anonymous": "", "with logins": "solevip"} {
		t.Run(name, func(t *testing.T) {
			overFabric(t, user, func(t *testing.T, l *Ledger, net *arbitertest.Fabric, _ *shell, o arbitertest.Outage) {
				o.Cut, o.Heal = func() { sever(net, "m0", "m1", "m2") }, func() { net.Heal("m2") }
				for length := o.TTL / 2; length < 20*time.Second; length = length * 7 / 5 {
					_, before := l.Reconnection()
					took := o.Play(length)
					if longest, losses := l.Reconnection(); took > longest || losses == before {
						t.Errorf("after an outage of %v: back in %v, %v are promised; %d losses", length, took, longest, losses-before)
					}
				}
			})
		})
	}
}

func TestTheCrashOfEtcdsLeaderIsNoLoss(t *testing.T) {
	overFabric(t, "solevip", func(t *testing.T, l *Ledger, net *arbitertest.Fabric, s *shell, o arbitertest.Outage) {
		o.Cut = func() {
			sever(net, "m0")
			s.electing.Store(true)
		}
		o.Heal = func() { s.electing.Store(false) }
		o.Play(2 * time.Second)
		if _, losses := l.Reconnection(); losses > 0 {
			t.Errorf("%d losses", losses)
		}
	})
}

func TestALoginAtADeadMemberCostsNoRenewal(t *testing.T) {
	overFabric(t, "solevip", func(t *testing.T, _ *Ledger, net *arbitertest.Fabric, _ *shell, o arbitertest.Outage) {
		sever(net, "m0")
		ctx, cancel := context.WithTimeout(t.Context(), o.TTL/4)
		defer cancel()
		if err := o.Renew(ctx); err != nil {
			t.Error(err)
		}
	})
}

// mutable is a connection whose writes can begin to vanish, without an error.
type mutable struct {
	net.Conn
	muted func() bool
}

func (c mutable) Write(b []byte) (int, error) {
	if c.muted() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// So it is when the node's former address is removed, or a proxy's member loses power.
func TestALeaseOutlastsHalfOpenConnectionsWhileNewOnesWork(t *testing.T) {
	for name, user := range map[string]string{"anonymous": "", "with logins": "solevip"} {
		t.Run(name, func(t *testing.T) {
			overFabric(t, user, func(t *testing.T, l *Ledger, fabric *arbitertest.Fabric, _ *shell, o arbitertest.Outage) {
				var generation atomic.Int64
				dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
					c, err := fabric.Dialer("node")(ctx, address)
					if err != nil {
						return nil, err
					}
					born := generation.Load()
					return mutable{c, func() bool { return generation.Load() != born }}, nil
				})
				for _, link := range l.ends.links {
					link.conf.DialOptions = append(slices.Clone(link.conf.DialOptions), dial)
				}
				if all := askAll(t.Context(), l.ends.links, o.TTL); slices.ContainsFunc(all, func(r report) bool { return r.err != nil }) {
					t.Fatalf("not connected to all members: %+v", all)
				}
				generation.Add(1)
				ctx, cancel := context.WithTimeout(t.Context(), o.TTL*2/3) // a lease has this left when a beat is due
				defer cancel()
				if err := o.Renew(ctx); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

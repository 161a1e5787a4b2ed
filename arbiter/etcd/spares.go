package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/solevip/solevip/internal/problem"
)

// rehearse reads one key at an endpoint, as a takeover would after a failure of the preferred one.
// That also keeps the endpoint's token from expiring. It returns the id of the etcd cluster there.
func rehearse(ctx context.Context, l *link) (uint64, error) {
	c, err := l.open(ctx)
	if err != nil {
		return 0, err
	}
	// The client's own Get would wait for a connection, and not say why there is none.
	got, err := pb.NewKVClient(c.ActiveConnection()).Range(clientv3.WithRequireLeader(ctx), &pb.RangeRequest{Key: []byte(l.key), CountOnly: true})
	return got.GetHeader().GetClusterId(), rpctypes.Error(err)
}

// refusal is why an endpoint refuses this node, and the remedy.
type refusal struct {
	why, remedy string
	misses      int  // surveys in a row in which the endpoint didn't answer at all
	handshake   bool // TLS has failed
}

// refusalIn judges the result of a rehearsal. It returns nil if the endpoint works, or doesn't answer.
func refusalIn(cluster, own uint64, err error) *refusal {
	const elsewhere = "check that the endpoint is a member of the same etcd as the others, or correct ledger.etcd.endpoints"
	switch code := codeOf(err); {
	case err == nil && own != 0 && cluster != own:
		return &refusal{why: fmt.Sprintf("the endpoint belongs to etcd cluster %x, not %x", cluster, own), remedy: elsewhere}
	case permanent(err), code == codes.Unauthenticated:
		return &refusal{why: err.Error(), remedy: elsewhere + "; check its --auth-token option, and the user's password and role"}
	case code == codes.Unavailable: // gRPC keeps only the text of a failed handshake
		if _, why, found := strings.Cut(status.Convert(err).Message(), "tls: "); found {
			return &refusal{
				why: "TLS: " + strings.TrimRight(why, `"`), handshake: true,
				remedy: "check that member's --cert-file and --trusted-ca-file against ledger.etcd.tls",
			}
		}
	}
	return nil
}

// errRefuses stands in for the report of an endpoint that refuses this node.
var errRefuses = errors.New("refuses this node")

// rehearseAll tries every endpoint side by side, and returns a problem for each that refuses this node.
// If none works, there is no spare to speak of. The status then has the error of the ledger's
// requests, or the failed handshake in unusable, because such requests only time out.
func (l *Ledger) rehearseAll(ctx context.Context) (out []problem.Problem, unusable problem.Problem) {
	ctx, cancel := context.WithTimeout(ctx, l.timing.slow)
	defer cancel()
	var own uint64
	if v := l.known(); v != nil {
		own = v.etcd
	}
	found, works := make([]*refusal, len(l.ends.links)), make([]bool, len(l.ends.links))
	var wg sync.WaitGroup
	for i, link := range l.ends.links {
		wg.Go(func() {
			cluster, err := rehearse(ctx, link)
			found[i] = refusalIn(cluster, own, err)
			works[i] = err == nil && found[i] == nil
		})
	}
	wg.Wait()
	for i, link := range l.ends.links {
		r := found[i]
		if was := link.refusal.Load(); r == nil && !works[i] && was != nil && was.misses < missesToWarn {
			r = &refusal{was.why, was.remedy, was.misses + 1, was.handshake} // one slow answer ends no refusal
		}
		if !slices.Contains(works, true) {
			if r != nil && r.handshake {
				unusable = problem.Problem{
					Code: problem.EtcdRefuses, What: fmt.Sprintf("%s can't connect to etcd (%s)", l.opt.Self, r.why),
					Remedy: "put etcd's CA, and a valid client certificate, into the files of ledger.etcd.tls, " +
						"which solevip rereads by itself; or correct etcd's --cert-file and --trusted-ca-file",
				}
			}
			r = nil
		}
		if link.refusal.Store(r); r != nil {
			out = append(out, problem.Problem{
				Code: problem.LedgerSpareRefuses, Node: l.opt.Self, Device: link.url, Remedy: r.remedy,
				What: fmt.Sprintf("%s can't use etcd endpoint %s (%s)", l.opt.Self, link.url, r.why),
			})
		}
	}
	return out, unusable
}

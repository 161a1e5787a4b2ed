package examine

import (
	"context"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/failsafe"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// Failsafe says whether a file lets holders outlive the ledger, and if not, why.
type Failsafe struct {
	On     bool   `json:"on"`
	Why    string `json:"why,omitempty"`
	Remedy string `json:"remedy,omitempty"`
	port   uint16
}

// FailsafeOf judges a file, and the certificate of a node if one is named.
func FailsafeOf(conf config.Config, node string) Failsafe {
	if why, remedy := config.FailsafeObstacle(conf); why != "" {
		return Failsafe{Why: why, Remedy: remedy}
	}
	if !conf.Ledger.Failsafe {
		return Failsafe{Why: "ledger.failsafe is false", Remedy: "remove that key"}
	}
	if conf.Ledger.Etcd != nil && len(conf.Successors(node)) > 0 { // package config has not read these files
		if err := certs.Validator(node)(certs.Cluster, conf.Cluster.TLS.For(node)); err != nil {
			p := problem.Of(err, problem.PathUnusable)
			return Failsafe{Why: "cluster.tls can't be used: " + p.What, Remedy: p.Advice()}
		}
	}
	return Failsafe{On: true, port: conf.Cluster.Port}
}

func (f Failsafe) String() string {
	if f.On {
		return fmt.Sprintf("failsafe is on: without a quorum, a holder keeps its groups while all their other members respond on TCP port %d", f.port)
	}
	return fmt.Sprintf("failsafe is off, so a holder stops its groups when the quorum is lost: %s; to turn failsafe on, %s", f.Why, f.Remedy)
}

// successorTrial is the result of probing a successor.
type successorTrial struct {
	name     string
	failure  api.Problem
	obstacle string // why an heir that answers is not known to be ready
	untried  bool   // the findings about certificates say why
}

func (e *clusterExam) trySuccessors(ctx context.Context) []successorTrial {
	if !e.conf.Ledger.Failsafe {
		return nil
	}
	all := inParallel(e.conf.Successors(e.node), func(successor string) successorTrial {
		failure, obstacle, err := failsafe.Try(ctx, e.conf, e.node, successor)
		return successorTrial{successor, failure, obstacle, err != nil}
	})
	return slices.DeleteFunc(all, func(h successorTrial) bool { return h.untried })
}

// judgeSuccessors warns only of a successor that is known to run this release, and whose port no other
// finding covers.
func (e *clusterExam) judgeSuccessors(t *trials) (found []doctor.Finding) {
	for _, h := range t.successors {
		covered := failsafe.Explained(e.status, h.name) || slices.ContainsFunc(t.peers, func(g greeting) bool { return g.node && g.Name == h.name && g.Err != nil })
		switch about := "failsafe " + h.name; {
		case h.obstacle != "":
			found = append(found, doctor.Of(doctor.Unknown, about, api.Problem{
				Code: problem.NotChecked, Node: h.name, What: "responds, but is not known to be ready for failsafe mode: " + h.obstacle,
			}))
		case h.failure.IsZero():
			found = append(found, doctor.Finding{Level: doctor.OK, About: about, Node: h.name, What: "is ready to confirm failsafe mode if this node loses the quorum"})
		case !covered && doctor.IsRenewing(e.status, h.name):
			found = append(found, doctor.Of(doctor.Warning, about, h.failure))
		}
	}
	return found
}

package proof

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

const (
	// JobsTime is how long a server may take to list its jobs.
	JobsTime = 4 * time.Second
	// maxJobs bounds the list in a report, which beats carry.
	maxJobs = 5
)

// JobReport is what a daemon reports of the jobs on its server. It is zero while no node asks.
type JobReport struct {
	List []dbstate.Job `json:"list,omitempty"`
	// Failed says that the server could not be asked, so it may have further jobs.
	Failed bool `json:"failed,omitempty"`
	// Requests has each node's newest request. The list was read after all of them.
	Requests map[string]uint64 `json:"requests,omitempty"`
}

// NewJobReport reports the jobs that were listed after some requests.
func NewJobReport(jobs []dbstate.Job, failed bool, requests map[string]uint64) JobReport {
	list := slices.Clone(jobs[:min(len(jobs), maxJobs)])
	for i := range list {
		list[i].Session = arbiter.Brief(list[i].Session)
	}
	return JobReport{list, failed, requests}
}

// Step is a planned step, as far as it concerns the jobs of one database.
type Step struct {
	// Moves says that the primary hands over. To is the target; without one it is the standby.
	Moves bool
	To    string
	// Stops is the node whose server may stop, or "".
	Stops string
}

// MemberJob is a job on a member's server.
type MemberJob struct {
	dbstate.Job
	Node string
}

// JobsAtRisk lists the jobs that a step may cut off, from the answers to a node's request. Pending
// members have yet to answer it, and failed ones could not ask their server.
func (k Known) JobsAtRisk(step Step, asker string, request uint64) (jobs []MemberJob, pending, failed []string) {
	data := k.Record.Groups[k.Group].Data
	for _, node := range k.ConcernedBy(step) {
		report := k.Side(node).Jobs
		if report.Requests[asker] < request {
			pending = append(pending, node)
			continue
		}
		if report.Failed {
			failed = append(failed, node)
		}
		isSpared := node == data.Primary && !step.Moves && step.Stops != node
		for _, job := range report.List {
			if !isSpared || job.UsesReplicas {
				jobs = append(jobs, MemberJob{job, node})
			}
		}
	}
	return jobs, pending, failed
}

// ConcernedBy lists the members whose jobs a step may cut off. It leaves out a server that is down,
// and a daemon of release 0.5.0, which can't list jobs. No job delays a move away from a failing primary.
func (k Known) ConcernedBy(step Step) (nodes []string) {
	data, primary := k.Record.Groups[k.Group].Data, k.primarySide()
	isLeaving := k.primaryIsStoppingOrDown() || primary.Leaves() || primary.RefusesEverybody()
	if !data.Known() || data.IsDetached() || step.Moves && isLeaving {
		return nil
	}
	var candidates []string
	if step.Moves && step.To == "" {
		candidates = []string{data.Primary, data.Standby, primary.Nominee}
	} else if step.Moves {
		candidates = []string{data.Primary, step.To}
	}
	if stops := k.Side(step.Stops); stops.Up {
		candidates = append(candidates, step.Stops, data.Primary)
	} else if stops.Reports { // only a repair stops a server that fails its checks, and that must not wait
		candidates = append(candidates, data.Primary)
	}
	for _, node := range candidates {
		side := k.Side(node)
		if side.Jobs != nil && (side.Up || side.Runs) && k.Alive(node) && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

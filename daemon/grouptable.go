package daemon

import (
	"fmt"
	"iter"
	"log/slog"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/timerheap"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/set"
)

// groupTable is all groups of this node, with their virtual routers and timers.
type groupTable struct {
	proof       drainProof
	freshChecks fencer.FreshChecks

	all        []*group
	byName     map[string]*group
	routers    map[routerKey]*router
	batches    map[batchKey]*advertBatch
	timers     timerheap.Heap[*group]
	configured []string       // the names of the configuration's groups
	changed    bool           // some group has changed since the last updateSession
	summary    snapshot.Group // the buffer of summaries
	saved      history.Saved  // the content of the file of outages

	drainWait api.AwaitedWork // what this node's drain waits for, or zero
}

// routerKey finds the virtual router that an advert is for.
type routerKey struct {
	link Link
	vrid uint8
}

func newGroupTable(configured []string) *groupTable {
	return &groupTable{
		byName: map[string]*group{}, routers: map[routerKey]*router{}, batches: map[batchKey]*advertBatch{},
		configured: configured,
	}
}

func (t *groupTable) add(g *group) {
	g.timer = timerheap.NewTimer(g, len(t.all))
	t.all = append(t.all, g)
	t.byName[g.o.Name] = g
	for i, r := range g.routers {
		if r.link != nil {
			t.routers[routerKey{r.link, g.o.Instances[i].Router.VRID}] = r
			t.join(r, g.o.Instances[i].Router.Interval)
		}
	}
}

// join puts a virtual router in the batch that its adverts are sent with.
func (t *groupTable) join(r *router, interval time.Duration) {
	key := batchKey{r.link, interval}
	if t.batches[key] == nil {
		t.batches[key] = &advertBatch{link: r.link}
	}
	r.batch = t.batches[key]
	r.batch.routers = append(r.batch.routers, r)
}

func (t *groupTable) remove(g *group) {
	t.all = slices.DeleteFunc(t.all, func(o *group) bool { return o == g })
	delete(t.byName, g.o.Name)
	t.timers.Remove(&g.timer)
}

// reschedule must be called after any timer of a group was set.
func (t *groupTable) reschedule(g *group) { t.timers.Set(&g.timer, g.nextTimer()) }

// idle reports whether nothing is left to hand over.
func (t *groupTable) idle() bool {
	return !slices.ContainsFunc(t.all, func(g *group) bool { return g.o.Member && !g.machine.Idle() })
}

// stopped reports whether nothing of any group is up or running here.
func (t *groupTable) stopped() bool {
	return !slices.ContainsFunc(t.all, func(g *group) bool { return g.o.Member && !g.machine.Stopped() })
}

// links are the distinct links of all groups.
func (t *groupTable) links() []Link {
	var out []Link
	for _, g := range t.all {
		for _, r := range g.routers {
			if r.link != nil && !slices.Contains(out, r.link) {
				out = append(out, r.link)
			}
		}
	}
	return out
}

// mayHold names the groups that this node may hold.
func (t *groupTable) mayHold() []string {
	return t.names(func(g *group) bool { return g.o.Member && !g.leftover })
}

// inherited names the groups that an earlier process left up, by their files.
func (t *groupTable) inherited() []string {
	return t.names(func(g *group) bool { return g.inherited() != nil })
}

func (t *groupTable) names(which func(*group) bool) []string {
	var out []string
	for _, g := range t.all {
		if which(g) {
			out = append(out, g.o.Name)
		}
	}
	return out
}

// eachName yields the names of all groups.
func (t *groupTable) eachName(yield func(string) bool) {
	for _, g := range t.all {
		if !yield(g.o.Name) {
			return
		}
	}
}

// protectedMachines yields the machines of the protected groups, by name.
func (t *groupTable) protectedMachines(yield func(string, *claim.Machine) bool) {
	for _, g := range t.all {
		if g.protected() && !yield(g.o.Name, g.machine) {
			return
		}
	}
}

// snapshotOf copies the state of one group. It returns nil for an unknown name.
func (t *groupTable) snapshotOf(cl *snapshot.Cluster, name string) *snapshot.Group {
	if g := t.byName[name]; g != nil {
		return g.snapshot(cl)
	}
	return nil
}

// summaries yields what [alert.DangerLog.Update] reads of each group. It runs every second, and
// reuses one buffer, so a copy is valid only until the next.
func (t *groupTable) summaries(cl *snapshot.Cluster) iter.Seq[*snapshot.Group] {
	return func(yield func(*snapshot.Group) bool) {
		s := &t.summary
		for _, g := range t.all {
			if g.keeper != nil {
				g.copyTo(s, cl)
			} else {
				g.summarize(s)
			}
			if !yield(s) {
				return
			}
		}
	}
}

// confirmOwnDevices is [fencer.FreshChecks.Confirm].
func (t *groupTable) confirmOwnDevices(cl *snapshot.Cluster) bool {
	isConfirmed, news := t.freshChecks.Confirm(cl)
	t.changed = t.changed || news
	return isConfirmed
}

// updateSession gives the session what the next beat reports: the groups that this node holds but
// has not up, those that it is unfit for, its priorities, probes and database servers. It returns
// whether any of that is new.
func (t *groupTable) updateSession(cl *snapshot.Cluster, s *claim.Session) (news bool) {
	var down []string
	for name, in := range cl.Record.Groups {
		if in.Holder != cl.Boot {
			continue
		}
		if g := t.byName[name]; g == nil || !g.serves(cl.Now) {
			down = append(down, name)
		}
	}
	ineligible, served, probes := map[string]string{}, map[string]arbiter.Served{}, map[string]arbiter.Probe{}
	ranks, failed := map[string]arbiter.Rank{}, map[string][]arbiter.FailedCheck{}
	var replicas, notes strings.Builder
	for _, g := range t.all {
		if g.failback.reported(g.o.Weighted) {
			ranks[g.o.Name] = g.failback.rank
		}
		if g.o.Member && len(g.fit.failed) > 0 {
			failed[g.o.Name] = g.fit.failed
		}
		if g.o.Member && !g.ineligible.IsZero() {
			ineligible[g.o.Name] = g.ineligible.What
		}
		if manager := fitness.Manager(g.ineligible, g.fit.checks); manager != "" {
			replicas.WriteString(arbiter.Replica(g.o.Name, manager))
		}
		if p := g.probe(); p != "" {
			probes[g.o.Name] = p
		}
		if g.o.Member && g.protected() {
			notes.WriteString(g.machine.ServiceNotes(cl.Record).Lines(g.o.Name))
		}
		if g.keeper != nil { // by the ledger's name, because other nodes may configure another
			is := g.snapshot(cl)
			served[is.LedgerName] = g.served(cl, is)
		}
		if g.db.wanted != "" {
			served[g.nameIn(cl.Record)+wantedSuffix] = arbiter.Served{RunID: g.db.wanted}
		}
		if epoch := g.db.dismissed; epoch != 0 {
			served[g.nameIn(cl.Record)+dismissSuffix] = arbiter.Served{RunID: strconv.FormatUint(epoch, 10)}
		}
		if n := g.db.checkRequest; n != 0 {
			served[g.nameIn(cl.Record)+checkSuffix] = arbiter.Served{RunID: strconv.FormatUint(n, 10)}
		}
	}
	t.addJobLines(cl, served)
	news = s.TellDown(arbiter.Down(down...))
	servers := arbiter.Servers(served)
	if servers != "" {
		s.ReportEvery(proof.Every)
	}
	news = s.TellServers(servers) || news
	news = s.TellRanks(t.proof.report.Line()+t.freshChecks.Lines()+arbiter.Ranks(ranks, failed)) || news
	news = s.TellProbes(arbiter.Probes(probes)+notes.String()) || news
	return s.SetIneligible(arbiter.Ineligible(ineligible)+replicas.String()) || news
}

// observeOthers advances the stopwatches of the groups that this node may not hold, because their
// machines take no steps. was is the previous record.
func (t *groupTable) observeOthers(cl *snapshot.Cluster, was arbiter.Record, p *history.Publisher) {
	all := history.ConcernsAll(cl, was)
	for _, g := range t.all {
		if !g.o.Member && (all || !g.stopwatch.Saw(cl.Record.Groups[g.o.Name])) {
			g.observe(cl, p)
		}
	}
}

// saveOutages writes the ongoing outages for the next process, if they have changed. w may be nil.
func (t *groupTable) saveOutages(boot arbiter.Boot, w *rundir.Writer) {
	is := history.NewSaved(boot)
	for _, g := range t.all {
		is.Add(g.o.Name, &g.stopwatch)
	}
	if w != nil && len(is.Groups)+len(t.saved.Groups) > 0 && !reflect.DeepEqual(is, t.saved) {
		t.saved = is
		w.PutOutages(is)
	}
}

// surveyed takes the result of a network survey.
func (t *groupTable) surveyed(now time.Duration, moved []string, unreachable map[string][]api.Problem, log *slog.Logger) {
	for _, name := range moved {
		if g := t.byName[name]; g != nil && g.machine.View().Up {
			log.Info("announcing the VIPs again: their interface changed, or the gateway has not learnt where they are", "group", name)
			g.bursts.Start(now)
			t.reschedule(g)
		}
	}
	for _, g := range t.all {
		g.unreachable = unreachable[g.o.Name]
	}
}

// wouldFence reports whether a boot holds a group that this node would take over with a fence.
func (t *groupTable) wouldFence(holder arbiter.Boot) bool {
	return slices.ContainsFunc(t.all, func(g *group) bool {
		return g.protected() && g.ineligible.IsZero() && g.last.Group.Holder == holder && g.last.Group.Protection == arbiter.ProtectFence
	})
}

// keeperToMove returns the keeper that opens or closes the server when a group moves, or nil. It
// first updates the keeper, which must know of a detach.
func (t *groupTable) keeperToMove(cl *snapshot.Cluster, g *group, runDir string) *database.Keeper {
	if g.keeper == nil {
		return t.keeperFor(g)
	}
	if !cl.Known && rundir.Detached(runDir, g.o.Name).Exists() {
		return nil
	}
	g.keeper.Tell(keeperInput(cl, g.snapshot(cl), g.o.Database.Peers))
	return g.keeper
}

// keeperFor finds the keeper of a leftover group's database, which belongs to another group by now.
func (t *groupTable) keeperFor(g *group) *database.Keeper {
	if g.o.Database == nil {
		return nil
	}
	for _, o := range t.all {
		if o.keeper != nil && o.o.Database == g.o.Database {
			return o.keeper
		}
	}
	return nil
}

// servers returns this node's database servers by group. They don't change while the daemon runs.
func (t *groupTable) servers() map[string]operator.Server {
	out := map[string]operator.Server{}
	for _, g := range t.all {
		if g.keeper != nil {
			out[g.o.Name] = operator.Server{
				Keeper: g.keeper, Backup: g.o.Database.Rebuild, VerifyOn: g.o.Database.VerifyOn,
			}
		}
	}
	return out
}

// drift returns the result of Database.Drift for each database that is not detached.
func (t *groupTable) drift(r arbiter.Record) map[string][]dbstate.Problem {
	out := map[string][]dbstate.Problem{}
	for _, g := range t.all {
		if g.keeper != nil && g.o.Database.Drift != nil && !r.Groups[g.nameIn(r)].Data.IsDetached() {
			out[g.o.Name] = g.o.Database.Drift()
		}
	}
	return out
}

// keepOnly ends the inheritance of groups whose addresses are no longer up in the kernel. A file
// alone is no proof, because its writer may have released the group since.
func (t *groupTable) keepOnly(kept []string, log *slog.Logger) {
	up := set.Of(kept)
	for _, g := range t.all {
		if g.inherited() == nil || up[g.o.Name] {
			continue
		}
		log.Info("the previous daemon held the group, but the VIPs are no longer up", "group", g.o.Name, "epoch", g.inherited().Epoch)
		g.inheritNothing()
	}
}

// limitInherited shortens the kernel's timeout of inherited addresses to this process's ttl, and
// takes down those that it can't limit. It must run before any proposal. A node that registers with
// a shorter ttl is challenged by that ttl, and this process may die before its first renewal.
func (t *groupTable) limitInherited(now time.Duration, k Kernel, log *slog.Logger) error {
	var permits []claim.Permit
	var over []string
	for _, g := range t.all {
		if g.inherited() == nil || !g.protected() {
			continue
		}
		if p, may := g.machine.Permit(now); may {
			permits = append(permits, p)
		} else {
			over = append(over, g.o.Name)
		}
	}
	if len(permits) > 0 {
		errorOf := kernelq.ErrorsOf(k.Bind(permits...))
		for _, p := range permits {
			if err := errorOf(p.Group()); err != nil {
				log.Warn("cannot keep the VIPs that the previous daemon left up", "group", p.Group(), "error", err)
				over = append(over, p.Group())
			}
		}
	}
	if len(over) == 0 {
		return nil
	}
	if err := k.Unbind(over...); err != nil {
		return fmt.Errorf("VIPs that the previous daemon left up: %w", err)
	}
	for _, name := range over {
		t.byName[name].inheritNothing()
	}
	return nil
}

// inheritedUntil is when the last inherited lease ends, or 0.
func (t *groupTable) inheritedUntil() (last time.Duration) {
	for _, g := range t.all {
		if in := g.inherited(); in != nil {
			last = max(last, in.Deadline)
		}
	}
	return last
}

// unrenewed reports whether any group is still up on an inherited lease, and when the first such
// lease ends.
func (t *groupTable) unrenewed() (ends time.Duration, waits bool) {
	ends = never
	for _, g := range t.all {
		if v := g.machine.View(); g.inherited() != nil && g.protected() && v.Up && v.Deadline <= g.inherited().Deadline {
			ends = min(ends, g.inherited().Deadline)
		}
	}
	return ends, ends != never
}

// pendingWork says what an exit of this process would interrupt, or "". orders are the targets of
// operators' fences.
// regains says that the next process will reach the ledger, and needs no promises.
func (t *groupTable) pendingWork(cl *snapshot.Cluster, orders []arbiter.Boot, regains bool) string {
	if len(orders) > 0 {
		return orders[0].Node + " is being fenced at an operator's request"
	}
	for _, g := range t.all {
		is := g.machine.View()
		switch left := is.Deadline - cl.Now; {
		case !g.o.Member:
		case g.machine.Pending() != "":
			return g.o.Name + " is not in a stable state: " + g.machine.Pending()
		case g.services.state.Busy != "":
			return g.o.Name + " is not in a stable state: " + g.services.state.Busy
		case g.tasks.posts > 0:
			return "the post hook of " + g.o.Name + " is running"
		case g.machine.Holds() && g.protected() && cl.Renewal.Asking && !regains: // a new process has no heirs yet
			return g.o.Name + " is in failsafe mode"
		case is.Up && left < cl.TTL*3/4:
			return fmt.Sprintf("the lease of %s has only %v left of %v", g.o.Name, left.Round(time.Millisecond), cl.TTL)
		}
	}
	return ""
}

// reloadState is what a successor would need to know now.
func (t *groupTable) reloadState(cl *snapshot.Cluster, n *alert.Notifier) rundir.ReloadState {
	h := rundir.ReloadState{Boot: cl.Boot, Clock: int64(cl.Now), Groups: map[string]rundir.GroupReloadState{}}
	for _, g := range t.all {
		h.Groups[g.o.Name] = rundir.GroupReloadState{Down: g.machine.Idle(), Notified: n.Last(g.o.Name)}
	}
	return h
}

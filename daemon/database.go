package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// databaseState is what the loop remembers of a group's database.
type databaseState struct {
	proof        proof.Watch     // kept on every node, even without a keeper
	addresses    string          // see [rundir.Leftover]
	incarnation  string          // of the server, as the machine knows it
	missed       bool            // the marker [rundir.Missed] exists
	wait         *string         // that of [rundir.Wait]; nil until this process has written or removed it
	tracker      problem.Tracker // of this node's own server
	wanted       string          // the standby that a switchover on this node waits for
	checkRequest uint64          // grows when a planned move on this node needs the servers checked
	jobRequest   jobRequest
	clients      clients.Saved // as in [rundir.Return]
	dismissed    uint64        // the epoch whose clients an operator on this node is dismissing, or 0
	// awaitsStandby is set if the database had a standby, or a nominee, while this node was out of
	// service. The node then serves until it can hand over.
	awaitsStandby bool
}

// wantedSuffix marks the line of a node's server report that asks for a standby, in place of an
// incarnation. No group has such a name, so older releases skip it.
const wantedSuffix = " standby"

// checkSuffix likewise marks the line that asks the members to check their servers at once.
const checkSuffix = " check"

// dismissSuffix marks the one that asks the primary to stop waiting for the clients of an epoch.
const dismissSuffix = " dismiss"

// hasDatabase reports whether the configuration or the ledger's data show a database behind the
// group.
func (g *group) hasDatabase(data arbiter.Data) bool {
	if g.o.Database != nil || g.o.NamesDatabase {
		return true
	}
	return data.Known() && !data.IsDetached()
}

// addKeeper creates the keeper of the group's server. The keeper calls changed outside of the loop.
func (g *group) addKeeper(o *Options, client *ledger.Client, changed func()) {
	k := database.NewKeeper(database.Options{
		Group: g.o.Name, Boot: o.Boot, Server: g.o.Database.Server, AloneAfter: g.o.Database.AloneAfter, Never: g.o.Database.Never,
		Guard: g.o.Database.Guard, Agree: agreeForKeeper(client, rundir.Detached(o.RunDir, g.o.Name)), Clock: o.Clock, Log: o.Log.With("component", "database"),
		Copy: copyFrom(o.Copies, g.o.Name), DownAfter: g.o.Database.DownAfter,
		Changed: changed, Unfenced: arbiter.Unfenced(g.o.Protection, g.o.Accept),
		RebuildOnMissingLog: g.o.Database.RebuildOnMissingLog, Admission: g.o.Database.Admission,
		CopyKeys: g.o.Database.CopyKeys, Remote: g.o.Database.Remote, BackgroundVerify: g.o.Database.BackgroundVerify,
		Clients: g.o.Database.Clients,
	})
	saved, _ := rundir.Return(o.RunDir, g.o.Name).Read()
	k.ResumeClients(saved)
	if in := g.inherited(); in != nil {
		k.Inherit(in.Epoch)
		wait, _ := rundir.Wait(o.RunDir, g.o.Name).Read()
		k.ResumeWait(wait)
	}
	if missed, ok := rundir.Missed(o.RunDir, g.o.Name).Read(); ok {
		g.db.missed = true
		k.Recall(cmp.Or(missed, "replicas may be missing writes"))
	}
	g.keeper = k
}

// agreeForKeeper returns the function by which a keeper proposes. It removes the marker of a detach
// before the server opens. Another node may have ended that detach, and the marker would keep the
// server open.
func agreeForKeeper(client *ledger.Client, detached rundir.Marker) func(context.Context, arbiter.Command) error {
	return func(ctx context.Context, c arbiter.Command) error {
		if open, opens := c.(arbiter.SetPrimary); opens {
			if err := detached.Remove(); err != nil {
				return err
			}
			c = open.Quoting(client.Newest())
		}
		return client.Agree(ctx, c)
	}
}

// copyFrom returns the function by which a keeper fetches a copy of the data, or nil.
func copyFrom(copies Copies, group string) func(context.Context, string) (io.ReadCloser, error) {
	if copies == nil {
		return nil
	}
	return func(ctx context.Context, node string) (io.ReadCloser, error) { return copies.Get(ctx, node, group) }
}

// removeMissed removes the marker of missed writes once a ledger has recorded them.
func (g *group) removeMissed(runDir string) {
	if g.db.missed && g.keeper.Missed() == "" {
		g.db.missed = rundir.Missed(runDir, g.o.Name).Remove() != nil
	}
}

// saveWait keeps the wait for the first standby for the next process.
func (g *group) saveWait(runDir string, log *slog.Logger) {
	wait, marker := g.keeper.Wait(), rundir.Wait(runDir, g.o.Name)
	if g.db.wait != nil && *g.db.wait == wait {
		return
	}
	save := marker.Remove
	if g.db.wait = &wait; wait != "" {
		save = func() error { return marker.Write(wait) }
	}
	if err := save(); err != nil {
		log.Warn("could not record since when commits wait; a restart of solevip would prolong that wait",
			"group", g.o.Name, "error", err)
	}
}

// saveClients keeps the check that the clients come back for the next process.
func (g *group) saveClients(runDir string, log *slog.Logger) {
	saved := g.keeper.SavedClients()
	if saved == g.db.clients {
		return
	}
	g.db.clients = saved
	text, _ := json.Marshal(saved) // numbers and strings can't fail
	if err := rundir.Return(runDir, g.o.Name).Write(string(text)); err != nil {
		log.Debug("the state of the clients was not saved", "group", g.o.Name, "error", err)
	}
}

// served is what the beats report of the group's server. A server that can't be a partner reports
// no incarnation, so that the writer picks the next one.
func (g *group) served(cl *snapshot.Cluster, is *snapshot.Group) arbiter.Served {
	data := cl.Record.Groups[is.LedgerName].Data
	obstacle := ""
	if status.NeedsFence(cl, is) {
		obstacle = status.UnprotectedFrom(cl, is, data.Primary).String()
	}
	r, s := is.Server.Report, g.keeper.Served(obstacle)
	switch {
	case r.Errant != nil:
		s.RunID, s.Note = "", problem.NoteErrant
	case r.Stop.Ordered:
		s.Note = r.Stop.String()
	case r.Failed != "":
		s.Note = r.Failed
	}
	if data.IsOrdinary(cl.Self) && !data.IsDetached() && s.RunID != "" {
		s.RunID, s.Note = "", problem.NoteDetached
	}
	return s
}

// countAiling counts the groups that are up in front of a database server that fails their clients,
// or despite a bad check or link. An heir that reaches the ledger can do better. Otherwise
// they stay, as the fault may pass.
func countAiling(now time.Duration, t *groupTable) (n int) {
	for _, g := range t.all {
		switch db := t.byName[g.o.Reads]; {
		case !g.protected() || !g.machine.Serves(now):
		case g.keeper != nil && (g.keeper.Ails() || g.fitnessFacts(now).Fault(now) != ""):
			n++
		case db != nil && db.keeper != nil && fitness.FailsReaders(snapshot.Server{Report: db.keeper.Report()}, g.o.MaxLag):
			n++
		}
	}
	return n
}

// departure is why a node gives a database up.
type departure int

const (
	failing   departure = iota // the node is unfit, and waits for nothing
	switching                  // a switchover, which the keeper may refuse
	resting                    // a standby; the node serves until its partner is ready
	ending                     // a planned move that can't be refused
)

// departure is why this node would give a group up now. A fault comes first.
func (g *group) departure(now time.Duration, stopping bool) departure {
	in := g.machine.View().Group
	outOfService := g.ineligible.Code == problem.NodeOutOfService && g.fitnessFacts(now).Fault(now) == ""
	g.db.awaitsStandby = outOfService && (g.db.awaitsStandby || in.Data.Standby != "" || g.keeper != nil && g.keeper.Report().Nominee != "")
	switch {
	case g.keeper != nil && g.keeper.HandsOver():
		return ending
	case g.keeper == nil || !g.ineligible.IsZero() && !outOfService:
		return failing
	case stopping || outOfService && !g.db.awaitsStandby:
		return ending
	case outOfService:
		return resting
	case in.Next != "":
		return switching
	}
	return failing
}

// isPrecaution reports whether a restarted daemon demotes a group that it is not known to have
// held. That is for the hooks. The server may be a standby with readers, or not be set up yet, and the
// keeper itself demotes one that must not be writable.
func (g *group) isPrecaution(a claim.Demote, r arbiter.Record, self string) bool {
	in := r.Groups[g.nameIn(r)]
	return arbiter.Unfenced(g.o.Protection, g.o.Accept) && a.Epoch == 0 && !slices.Contains([]string{in.Holder.Node, in.Suspect.Node, in.Data.Unfenced.Node}, self)
}

// closeDatabase closes the server, and calls before when nothing else is left to wait for. kept
// means that a planned move was refused, and the server is open as it was.
func (g *group) closeDatabase(ctx context.Context, keeper *database.Keeper, why departure, before func()) (kept bool, err error) {
	switch planned, limit := database.BeforeDemote(ctx, before), g.o.Database.CloseWithin; why {
	case ending:
		return false, keeper.Leave(planned, limit)
	case resting:
		err = keeper.Rest(planned, limit)
	case switching:
		err = keeper.Demote(planned, limit, true)
	default:
		before()
		err = keeper.Demote(ctx, limit, false)
	}
	if kept = errors.Is(err, database.ErrKept); kept && why == resting { // the next attempt follows at once
		sleep.For(ctx, time.Second)
	}
	return kept, err
}

// databaseStage returns a function that logs a successful promotion or demotion, and passes its
// error on. The keeper does neither to a detached server.
func (g *group) databaseStage(r arbiter.Record, done string, log *slog.Logger) func(began time.Time, err error) error {
	detached := r.Groups[g.nameIn(r)].Data.IsDetached()
	return func(began time.Time, err error) error {
		if err == nil && !detached {
			log.Info(cmp.Or(g.o.Database.Product, "database")+" "+done, "group", g.o.Name, "took", time.Since(began).Round(time.Millisecond))
		}
		return err
	}
}

// refuseClients resets the clients' connections. That only shortens the outage, so the move goes on
// if it fails.
func (g *group) refuseClients(log *slog.Logger) {
	refuse := g.o.Refuse
	if g.o.Database != nil {
		refuse = g.o.Database.Refuse
	}
	if refuse != nil {
		if err := refuse(); err != nil {
			log.Warn("could not reset client connections; clients may wait for a timeout", "group", g.o.Name, "error", err)
		}
	}
}

// keeperInput is what a group's keeper must know of the ledger and of the other members.
func keeperInput(cl *snapshot.Cluster, g *snapshot.Group, peers []dbstate.Peer) dbstate.GroupState {
	in := cl.Record.Groups[g.LedgerName]
	s := dbstate.GroupState{Self: cl.Self, Group: g.LedgerName, Data: in.Data, Maintenance: cl.Record.Maintenance.On, Sealed: cl.Record.Sealed()}
	s.Heartbeat = cl.Record.NewestHeartbeat(g.LedgerName)
	s.CutOff, s.Failsafe = cl.CutOff(), cl.Failsafe(cl.Self)
	if in.Holder == cl.Boot {
		s.Epoch = in.Epoch
	}
	s.Holds = in.Holder.Node == in.Data.Primary && in.Data.Epoch == in.Epoch && in.Suspect.IsZero()
	s.HandedOver = in.Evidence == arbiter.Released && (in.MovedTo == cl.Self || fitness.OutOfService(cl.Record, in.Previous) != "")
	s.Up, s.JobRequests = cl.Record.Up(g.LedgerName), readJobRequests(cl, g.LedgerName)
	s.Taken = !in.Holder.IsZero() && in.Holder.Node != cl.Self
	for _, n := range cl.Nodes {
		if request, made := cl.Record.Nodes[n.Name].Server(g.LedgerName + wantedSuffix); made && !cl.Silent(n.Name) {
			s.Wanted = request.RunID
		}
		if request, made := cl.Record.Nodes[n.Name].Server(g.LedgerName + dismissSuffix); made {
			epoch, _ := strconv.ParseUint(request.RunID, 10, 64)
			s.DismissedEpoch = max(s.DismissedEpoch, epoch)
		}
		if request, made := cl.Record.Nodes[n.Name].Server(g.LedgerName + checkSuffix); made {
			if s.CheckRequests == nil {
				s.CheckRequests = map[string]uint64{}
			}
			s.CheckRequests[n.Name], _ = strconv.ParseUint(request.RunID, 10, 64)
		}
	}
	if in.Next != "" && in.Next == in.Data.Standby {
		s.Wanted = in.Next
	}
	for _, p := range peers {
		n := cl.Record.Nodes[p.Node]
		reported, _ := n.Server(g.LedgerName)
		s.Members = append(s.Members, dbstate.Member{
			Peer: p, RunID: reported.RunID, Alive: !n.Fenced && !cl.Silent(p.Node), Report: reported, Fresh: cl.Fresh(p.Node),
			Ineligible: fitness.Obstacle(cl, g, p.Node), Outdated: cl.Outdated(p.Node), Promised: cl.Promised(p.Node),
			OutOfService: n.OutOfService != "", Async: slices.Contains(g.Config.Async, p.Node),
		})
	}
	if len(peers) > 2 && in.Data.Primary == cl.Self {
		for i, p := range peers {
			s.Members[i].Unready = status.WhyUnready(cl, g, p.Node, cl.Self)
		}
	}
	return s
}

package control

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/golden"
)

// A scenario in testdata plays the machine of db1. Its lines are:
//
//	primary, standby      begin as that member of a healthy pair with db2
//	config FIELDS         change the Config; FIELDS are JSON members, whose names need no quotes
//	server FIELDS         change what the checks find; "server new FIELDS" starts from nothing
//	unit FIELDS           change what the unit has noted of a stop
//	ledger FIELDS         change the GroupState
//	third                 add db3 as a healthy replica
//	db2 FIELDS            change the facts that db2 reports; likewise db3
//	member NAME FIELDS    change what else the ledger says of a member
//	heartbeats hang|work  say how heartbeats end from now on
//	transfer fast|slow|stops  say how db2 receives a backlog from now on
//	held all|committers   say whose replies are held during the transfer
//	wait DURATION         check the server and decide, once a second
//	done NAME [ERROR]     end a running step or task; some errors have a [Cause]
//	errors                from now on, also show the error of the last step
//	proved                the driver has proved a standby, which is now proposed to the ledger
//	rehearsed [error|step|table]  end the rehearsal, without a result or with such a finding
//	rehearsed [shared] client     the same for the list "a", with a refusal that the primary may share
//	rehearsed admitted|cut off    the list "a" passes; "cut off" adds that no newer one can be fetched
//	listed DIGEST         the list of clients has changed
//	replay                begin a promotion, which stays in the replay of the received log
//	restart               restart the daemon, which keeps only the note in the data directory
//	report                from now on, also show what db1 reports as a replica
//	promoted NAME...      end a promotion, after which commits wait for these followers
//	restarting            the running restart stops the primary
//	signals FIELDS        end a reading of the signals; the server's clock is the player's, and begins at 3600
//	found FIELDS          the running comparison of the data proves a difference
//	verified [ERROR]      end that comparison, also after it was told to stop; "locked" is such an error
//	cursor TEXT           the background pass saves its place, after two seconds of work
//	demote [planned]      begin a demotion, which "done demotion" ends
//	stepped-down          that demotion has left the standby with all commits
//
// Indented lines are the machine's answers. -rewrite writes them.
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, "testdata/*.txt", func(t *testing.T, text string) string {
		p := &player{t: t, now: time.Hour, lastReported: map[string]string{}}
		p.m.Config = Config{Group: "orders", AloneAfter: 5 * time.Second, DownAfter: 4 * time.Second}
		for line := range strings.Lines(text) {
			if !strings.HasPrefix(line, " ") {
				p.out.WriteString(line)
				p.play(strings.TrimSpace(line))
			}
		}
		return p.out.String()
	})
}

type player struct {
	t   *testing.T
	m   Machine
	now time.Duration
	out strings.Builder

	ledger       dbstate.GroupState
	server       dbstate.State
	stop         dbstate.Stop
	db2, db3     proof.Facts
	row          dbstate.Heartbeat
	transfer     string
	replies      Replies
	hangs        bool
	roleLane     string            // what runs there
	lastReported map[string]string // the last value of each part of the status

	showsError, showsReport bool
	notes                   map[string]Findings // by copy
	comparing               comparing
}

func (p *player) play(line string) {
	switch verb, rest, _ := strings.Cut(line, " "); verb {
	case "", "#":
	case "primary", "standby":
		p.beginWithStandby(verb == "primary")
	case "config":
		p.setFields(&p.m.Config, rest)
	case "server":
		rest, fresh := strings.CutPrefix(rest, "new ")
		if fresh {
			p.server = dbstate.State{}
		}
		p.setFields(&p.server, rest)
	case "unit":
		p.setFields(&p.stop, rest)
	case "ledger":
		p.setFields(&p.ledger, rest)
	case "db2":
		p.setFields(&p.db2, rest)
	case "db3":
		p.setFields(&p.db3, rest)
	case "third":
		p.ledger.Members = append(slices.Clone(p.ledger.Members), dbstate.Member{Peer: dbstate.Peer{Node: "db3"}})
		p.ledger.Data.Copies += " db3=c3"
		p.play(`member db3 Address: "10.0.0.3:3306", RunID: "1", Alive: true, Fresh: true`)
		p.db3 = proof.Facts{Up: true, Source: p.ledger.Data.Primary, Receiving: true, Applying: true, Advancing: true}
	case "member":
		name, fields, _ := strings.Cut(rest, " ")
		p.ledger.Members = slices.Clone(p.ledger.Members)
		p.setFields(&p.ledger.Members[slices.IndexFunc(p.ledger.Members, func(m dbstate.Member) bool {
			return m.Node == name
		})], fields)
	case "heartbeats":
		p.hangs = rest == "hang"
	case "held":
		p.replies.Held, p.replies.HeldAt = rest == "all", p.now
	case "transfer":
		p.transfer = rest
	case "wait":
		d, err := time.ParseDuration(rest)
		if err != nil {
			p.t.Fatal(err)
		}
		for range d / CheckEvery {
			p.playSecond()
		}
	case "done":
		p.endStepOrTask(rest)
	case "errors":
		p.showsError = true
	case "report":
		p.showsReport = true
	case "restart":
		p.m, p.roleLane = Machine{Config: p.m.Config}, ""
	case "proved":
		p.step(StandbyProved{})
	case "promoted":
		p.play(`ledger Data: {Standby: "", RunID: ""}`)
		p.play(`server Answering: []`)
		p.step(PromotionRecorded{})
		p.step(AwaitsFollowers{strings.Fields(rest)})
	case "restarting":
		p.step(Began{Restarting})
	case "rehearsed":
		refused := []dbstate.Finding{{Problem: dbstate.Problem{Text: "a client is refused"}, Needs: "rule"}}
		refused[0].Code = problem.ClientRefused
		p.step(map[string]Rehearsed{
			"error": {Err: errors.New("no response")},
			"step":  {Found: []dbstate.Finding{{Problem: dbstate.Problem{Text: "a step is refused"}}}},
			"table": {Found: []dbstate.Finding{{Problem: dbstate.Problem{Text: "a table is unreadable"}, Needs: "table"}}},

			"client":        {Clients: "a", Found: refused},
			"shared client": {Clients: "a", Found: refused, PrimaryLacks: []string{"rule"}},
			"admitted":      {Clients: "a"},
			"cut off":       {Clients: "a", IsCutOff: true},
		}[rest])
	case "listed":
		p.step(ClientsListed{rest})
	case "replay":
		p.step(Began{Promotion})
		p.step(Began{Replay})
	case "demote":
		p.roleLane = "demotion"
		p.step(DemotionBegan{Planned: rest == "planned"})
		p.step(UpkeepPaused{})
	case "stepped-down":
		p.step(SteppedDown{})
	case "signals", "found", "verified", "cursor":
		p.playVerification(verb, rest)
	default:
		p.t.Fatalf("unknown line %q", line)
	}
}

var (
	fieldName = regexp.MustCompile(`(\w+): `)
	constants = strings.NewReplacer("ProcessRuns", fmt.Sprint(dbstate.ProcessRuns), "ProcessGone", fmt.Sprint(dbstate.ProcessGone),
		"RefusesUntilRestart", fmt.Sprint(dbstate.RefusesUntilRestart), "RefusesForGood", fmt.Sprint(dbstate.RefusesForGood),
		"LoginWorks", fmt.Sprint(dbstate.LoginWorks), "LoginFails", fmt.Sprint(dbstate.LoginFails),
		"OnLock", fmt.Sprint(dbstate.OnLock), "OnStorage", fmt.Sprint(dbstate.OnStorage))
	causes = map[string]Cause{
		"cancelled": Cancelled, "errant": Errant, "unacknowledged tail": UnacknowledgedTail, "log missing": LogMissing,
	}
	stepNames = map[Step]string{
		Start: "start", MakeReadOnly: "make-read-only", PromoteAgain: "promote-again", DropStandby: "drop-standby",
		AddStandby: "add-standby", Follow: "follow", DisableSync: "disable-sync", EnableSync: "enable-sync",
		Distrust: "distrust", RegisterCopy: "register-copy", Fix: "fix", Unblock: "unblock", Rebuild: "rebuild",
		ReplaceStandby: "replace-standby", Restart: "restart",
	}
)

// The stored form of [arbiter.Data] has older names for three fields. Scenarios use those of the code.
var (
	dataFields  = regexp.MustCompile(`Data: \{[^}]*`)
	storedNames = strings.NewReplacer("Primary:", "Writer:", "Standby:", "Partner:", "RunID:", "Life:")
)

func (p *player) setFields(into any, fields string) {
	fields = dataFields.ReplaceAllStringFunc(fields, storedNames.Replace)
	d := json.NewDecoder(strings.NewReader("{" + constants.Replace(fieldName.ReplaceAllString(fields, `"$1":`)) + "}"))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		p.t.Fatalf("%s: %v", fields, err)
	}
}

func (p *player) beginWithStandby(primary bool) {
	p.row = dbstate.Heartbeat{Data: "D", Number: 50}
	p.play(`ledger Self: "db1", Holds: true, Data: {Epoch: 3, RunID: "1", Copies: "db1=c1 db2=c2"}, Members: [
		{Node: "db1", Address: "10.0.0.1:3306", RunID: "1", Alive: true},
		{Node: "db2", Address: "10.0.0.2:3306", RunID: "1", Alive: true, Fresh: true}]`)
	p.play(`server Up: true, RunID: "1", Copy: "c1"`)
	if !primary {
		p.play(`ledger Data: {Primary: "db2", Standby: "db1"}`)
		p.play(`server Source: "10.0.0.2:3306", Connected: true, Applying: true, Acknowledges: true`)
		p.play(`db2 up: true, open: true`)
		p.m.replica.comparison.passedEpoch = p.ledger.Data.Epoch
		return
	}
	p.play(`ledger Epoch: 3, Data: {Primary: "db1", Standby: "db2"}`)
	p.play(`server Writable: true, Waits: true, Answering: ["10.0.0.2"], Acks: {}`)
	p.play(`db2 up: true, source: "db1", receiving: true, acknowledges: true, applying: true, advancing: true`)
	p.step(Serving{3})
}

// playSecond is one round of the keeper's loop, with its heartbeat.
func (p *player) playSecond() {
	p.now += CheckEvery
	p.db2.Data, p.db2.Applied, p.db2.Received = p.row.Data, p.row.Number, p.row.Number
	p.ledger.Members = slices.Clone(p.ledger.Members)
	p.ledger.Members[1].Report = arbiter.Served{Copy: "c2", Facts: p.db2.String()}
	if len(p.ledger.Members) > 2 {
		p.db3.Data, p.db3.Applied, p.db3.Received = p.row.Data, p.row.Number, p.row.Number
		p.ledger.Members[0].Report = arbiter.Served{Copy: "c1", Facts: p.m.collectFacts(p.now).String()}
		p.ledger.Members[2].Report = arbiter.Served{Copy: "c3", Facts: p.db3.String()}
	}
	p.step(Recorded{p.ledger})
	if p.transfer != "" {
		p.replies.Owed += CheckEvery
		if p.transfer != "stops" {
			p.replies.Transfer.AdvancedAt = p.now
		}
		if p.transfer == "fast" {
			p.replies.Transfer.FastAt = p.now
		}
		p.step(p.replies)
	}
	if p.m.trust.findingsFile.copyID != p.server.Copy && p.server.Copy != "" {
		p.step(NoteRead{Copy: p.server.Copy, Findings: p.notes[p.server.Copy]})
	}
	p.step(Observed{Observe: p.m.Step(p.now, CheckBegan{})[0].(Observe), State: p.server, Stop: p.stop})
	if p.notes == nil {
		p.notes = map[string]Findings{}
	}
	p.notes[p.server.Copy] = p.m.Findings()
	if _, running := p.m.Heartbeat(); !running {
		p.step(HeartbeatDue{})
	}
	if _, running := p.m.Heartbeat(); running && !p.hangs {
		p.row.Number++
		p.step(HeartbeatEnded{Row: p.row})
	}
	p.report("unsure", p.m.State().Unsure)
	p.report("fault", p.m.Fault(p.now))
	if p.m.MayDiffer {
		p.playVerification("signals", "")
	}
	p.step(Decide{RoleLaneFree: p.roleLane == ""})
	p.reportVerification()
	if p.m.server.Started != "" { // a scenario that sets no Started is not about rehearsals
		rehearsal := p.m.collectFacts(p.now).Rehearsal
		p.report("rehearsal", cmp.Or(rehearsal.Failed, rehearsal.Pending))
	}
	p.report("nominee", p.m.Nominee())
	p.report("status", p.m.Status().Doing)
	if p.showsError {
		p.report("error", p.m.Status().Failed)
	}
	if f := p.m.collectFacts(p.now); p.showsReport {
		p.report("receiving", fmt.Sprint(f.Receiving))
		p.report("errant", map[bool]string{true: "yes"}[f.Errant])
		p.report("only copy", p.m.Findings().OnlyCopy)
	}
	p.report("notice", p.m.Status().Notice.Text)
	p.report("claims a rebuild", map[bool]string{true: "yes"}[p.m.rebuild.claimed])
	var remedy string
	for _, found := range p.m.Status().Problems {
		if found.Code == problem.NeedsRebuild {
			remedy = found.Remedy
		}
	}
	p.report("next", remedy)
}

func (p *player) endStepOrTask(words string) {
	name, failure, failed := strings.Cut(words, " ")
	switch task := dbstate.Task(name); {
	case p.m.upkeep.tasks[task].running:
		p.step(TaskEnded{task, !failed})
		return
	case name != p.roleLane:
		p.t.Fatalf("%s is not running, after:\n%s", name, &p.out)
	}
	var outcome Outcome
	if failed {
		outcome = Outcome{errors.New(failure), causes[failure]}
	}
	if name == "rebuild" && !failed {
		p.step(Rebuilt{Distrusts: p.ledger.Data.Distrusts, Primary: p.ledger.Data.Primary, Doubts: p.db2.Doubts})
	}
	for step, known := range stepNames {
		if known == name {
			p.step(StepEnded{Step: step, Outcome: outcome})
		}
	}
	p.roleLane = ""
	p.step(RoleLaneFreed{})
}

// step prints the actions that change the server, except for heartbeats.
func (p *player) step(e Event) {
	printed := p.out.Len()
	for _, action := range p.m.Step(p.now, e) {
		switch a := action.(type) {
		case RunStep:
			p.roleLane, p.lastReported["status"] = stepNames[a.Step], p.m.Status().Doing
			p.print("-> " + p.roleLane + ": " + a.Why)
		case RunTask:
			p.print("-> upkeep: " + string(a.Task))
		case Expect:
			var names []string
			for _, member := range a.MayAcknowledge {
				names = append(names, member.Node)
			}
			p.report("may acknowledge", strings.Join(names, " "))
		case Rehearse:
			p.print("-> upkeep: rehearse")
		case Verify, StopVerify:
			p.showComparison(a)
		case MarkGap:
			p.print(fmt.Sprint("-> upkeep: mark-gap ", a.Number))
		case Demote:
			p.print("-> demote: " + string(a.Method))
		}
	}
	if _, observed := e.(Observed); observed && p.out.Len() != printed {
		p.t.Error("an observation has changed the server")
	}
}

func (p *player) report(part, is string) {
	if p.lastReported[part] != is {
		p.lastReported[part] = is
		p.print(part + ": " + cmp.Or(is, "(none)"))
	}
}

func (p *player) print(text string) { fmt.Fprintf(&p.out, "  %-6v %s\n", p.now-time.Hour, text) }

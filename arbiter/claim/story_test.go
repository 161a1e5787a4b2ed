package claim_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/problem"
)

// story is one scenario while it is played.
type story struct {
	now      time.Duration
	out      strings.Builder
	cfg      claim.Config
	machine  *claim.Machine
	session  *claim.Session
	node     *claim.Session // the one beside a machine
	closing  bool           // what is proposed is of that one
	watchdog *claim.Watchdog
	cycler   *cyclerStage
	failsafe *failsafeStage
	link     *linkStage // nil: the backend names no time to reconnect
	said     string
	blind    bool // nothing that the ledger agrees on is seen
	telling  bool // the story says what the session tells of groups that are down; else it is what the ledger has

	ineligible   map[string]string        // why a node can't take g
	probes       map[string]arbiter.Probe // what a node reports of the services of g
	notes        map[string]arbiter.ServiceNotes
	successors   map[string]arbiter.Successors // as each node's renewals record them
	served       map[string]string             // the life of a node's database server
	ledger       arbiter.Record
	boots        map[string]int    // machine lives of every node
	incarnations map[string]string // by node, where they differ from the default
	renewing     []string          // nodes that renew every second
	renewalAt    time.Duration
	auto         map[string]bool // what is answered well at once: ledger, hooks, kernel

	pending         arbiter.Command // proposed, and not answered
	sent            time.Duration
	dropped         []arbiter.Command // proposed, given up, and still under way
	saved           []arbiter.Release // at a shutdown
	shooting        arbiter.Boot
	permit          claim.Permit // of the bind under way
	addressConflict string       // the address that another machine has; "" none
}

const (
	ttl    = 4 * time.Second
	margin = 100 * time.Millisecond
)

// play plays a scenario and returns it with what happened.
func play(text string) (string, error) {
	s := &story{
		cfg: claim.Config{Protection: arbiter.ProtectFence}, boots: map[string]int{}, ineligible: map[string]string{},
		served: map[string]string{}, probes: map[string]arbiter.Probe{}, successors: map[string]arbiter.Successors{},
		auto: map[string]bool{}, ledger: arbiter.Record{Index: 1, Version: arbiter.Version},
	}
	for i, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		if strings.HasPrefix(line, "  ") {
			continue
		}
		fmt.Fprintln(&s.out, line)
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(line, "#") {
			if err := s.do(words); err != nil {
				return s.out.String(), fmt.Errorf("line %d: %s: %w", i+1, line, err)
			}
		}
	}
	return s.out.String(), nil
}

// do is every verb.
func (s *story) do(w []string) error {
	rest := strings.Join(w[1:], " ")
	switch w[0] {
	case "machine":
		return s.begin(w[1:])
	case "session":
		if len(w) > 3 { // on another machine
			s.boots[w[1]]++
		}
		s.session = claim.NewSession(s.boot(w[1]), "", ttl, margin)
		s.session.Anew = len(w) == 3 // "anew", with nothing that an earlier process left
		s.session.Unreleased = s.saved
		s.cfg.Self = s.boot(w[1])
		s.stepSession(claim.Seen{Record: s.ledger})
	case "shut-down": // the machine's daemon exits, and saves what the ledger lacks
		if r, owed := s.machine.Unreleased(); owed {
			s.saved = append(s.saved, r)
		}
		s.say("saved: %v", s.saved)
		s.machine, s.pending = nil, nil
	case "down": // the groups that are held and not up
		s.telling = true
		s.session.TellDown(rest)
		s.stepSession(claim.Ticked{})
	case "restart":
		return s.restart(w[1:])
	case "pending": // what a process that is to be replaced has to finish first
		s.say("pending: %q", s.machine.Pending())
	case "auto":
		for _, what := range w[1:] {
			s.auto[what] = true
		}
		s.answer()
	case "manual":
		for _, what := range w[1:] {
			delete(s.auto, what)
		}
	case "beating":
		s.renewing, s.renewalAt = w[1:], s.now+time.Second
	case "wait":
		d, err := time.ParseDuration(w[1])
		if err != nil {
			return err
		}
		s.wait(s.now + d)
	case "agree", "lose", "drop", "refuse":
		return s.ledgerAnswers(w[0])
	case "late":
		if len(s.dropped) == 0 {
			return errors.New("nothing was dropped or lost")
		}
		c := s.dropped[0]
		s.dropped = s.dropped[1:]
		return s.happens(c)
	case "off", "not-off", "unknown":
		if !s.machine.View().Fencing {
			return errors.New("nothing is being fenced")
		}
		s.step(claim.Fenced{Suspect: s.shooting, Off: w[0] == "off", Commanded: !strings.HasPrefix(rest, "already"), Outcome: w[0], Method: "ipmi", Detail: rest})
	case "promoted":
		why, database := strings.CutPrefix(rest, "database ")
		s.step(claim.Promoted{Err: failure(why), Database: database, Item: s.cfg.Services})
	case "interrupted": // the promotion of the database
		s.step(claim.Promoted{Err: problem.Interrupted{Err: errors.New(rest)}, Database: true})
	case "last-failure":
		start, _ := s.machine.Failures()
		s.say("shown: %q", start.Past())
	case "stuck": // a process of a hook was killed and exists; without one, it is gone
		s.step(claim.Stuck{Process: rest})
	case "demoted":
		why, kept := strings.CutPrefix(rest, "kept: ")
		if kept {
			why = "not: " + why
		}
		why, database := strings.CutPrefix(why, "database ")
		s.step(claim.Demoted{Err: failure(why), Kept: kept, Database: database, Item: s.cfg.Services, Remains: s.cfg.Services})
	case "bound":
		s.step(claim.Bound{Permit: s.permit, Err: failure(rest)})
	case "unbound":
		s.step(claim.Unbound{Err: failure(rest)})
	case "foreign": // the addresses may be up outside of the ledger for so much longer
		d, err := time.ParseDuration(rest)
		if err != nil {
			return err
		}
		s.step(claim.Foreign{Until: s.now + d})
	case "fit":
		s.step(claim.Wanted{Up: true})
	case "unfit":
		s.step(claim.Wanted{Why: rest})
	case "given-back":
		s.step(claim.GivenBack{Group: rest})
	case "move":
		return s.happens(arbiter.Move{Node: "arb", Group: "g", Epoch: s.ledger.Groups["g"].Epoch, To: rest})
	case "version": // of the ledger, from now on
		version, err := strconv.Atoi(rest)
		if err != nil {
			return err
		}
		s.ledger.Version = version
		s.ledger.Index++
		s.see()
	case "old": // what a node's former life does
		s.boots[w[1]]--
		defer func() { s.boots[w[1]]++ }()
		return s.other(w[1], w[2], w[3:])
	case "unseen": // what the machine does not see yet
		s.blind = true
		defer func() { s.blind = false }()
		return s.other(w[1], w[2], w[3:])
	case "maintenance": // on for some time, or off
		length, _ := time.ParseDuration(rest)
		return s.happens(arbiter.Maintain{
			Node: "arb", On: length > 0, Seen: s.ledger.Maintenance.Serial, ForMS: length.Milliseconds(), Operator: "ann", Reason: "patches",
		})
	case "attest":
		b := s.boot(w[1])
		return s.happens(arbiter.Attest{Node: "arb", Target: b, Seen: s.ledger.Nodes[b.Node].Renewals, Operator: "ann", Reason: strings.Join(w[2:], " ")})
	case "confirm":
		b := s.ledger.Groups["g"].Suspect
		return s.happens(arbiter.Attest{Node: "arb", Target: b, Seen: s.ledger.Nodes[b.Node].Renewals, Operator: "ann", Reason: rest})
	default:
		for _, about := range []func([]string) error{s.aboutWatchdogs, s.aboutAddressConflicts, s.aboutFormer, s.aboutDatabases, s.aboutCycles, s.aboutOutages, s.aboutServices, s.aboutFailsafe} {
			if err := about(w); !errors.Is(err, errNoVerb) {
				return err
			}
		}
		return s.other(w[0], w[1], w[2:])
	}
	return nil
}

// failure is the error that an answer like "promoted not: exit 1" carries.
func failure(rest string) error {
	if why, not := strings.CutPrefix(rest, "not: "); not {
		return errors.New(why)
	}
	return nil
}

// other is what another node does: it names the node, then the verb.
func (s *story) other(node, verb string, more []string) error {
	self, g, with := s.boot(node), s.ledger.Groups["g"], ""
	if n := len(more); n > 0 && strings.HasPrefix(more[n-1], "with=") { // these addresses
		with, more = set(more[n-1]), more[:n-1]
	}
	group := "g"
	if len(more) > 0 && (more[0] == "h" || more[0] == "i") {
		group, more = more[0], more[1:]
		g = s.ledger.Groups[group]
	}
	if with == "" && s.ledger.KnowsAddresses() {
		with = "address-of-" + group
	}
	switch verb {
	case "registers": // perhaps with a ttl
		ttl, _ := time.ParseDuration(strings.Join(more, ""))
		return s.happens(arbiter.Register{Boot: self, Seen: s.ledger.Nodes[node].Renewals, Knows: s.ledger.Version, TTLMS: ttl.Milliseconds()})
	case "reboots":
		s.boots[node]++
		seen := s.ledger.Nodes[node].Renewals
		return s.happens(arbiter.Register{Boot: s.boot(node), Seen: seen, Knows: s.ledger.Version, Machine: node})
	case "returns": // with a new boot, perhaps on another machine
		s.boots[node]++
		seen := s.ledger.Nodes[node].Renewals
		return s.happens(arbiter.Register{Boot: s.boot(node), Seen: seen, Knows: arbiter.Version})
	case "forgets": // its state directory is lost: another incarnation on the same kernel
		self.Incarnation = "lost"
		return s.happens(arbiter.Register{Boot: self, Seen: s.ledger.Nodes[node].Renewals, Knows: s.ledger.Version})
	case "beats":
		return s.happens(s.renewalOf(node))
	case "sends": // a renewal that stays under way, until "late"
		s.dropped = append(s.dropped, s.renewalOf(node))
		return nil
	case "unfit": // it can't take g, as its beats say from now on
		s.ineligible[node] = strings.Join(more, " ")
		return s.happens(s.renewalOf(node))
	case "arms": // with a hardware watchdog of a second, or a soft one
		dog := hard
		dog.Hard = !slices.Contains(more, "soft")
		return s.happens(arbiter.Arm{Boot: self, Seen: s.ledger.Nodes[node].Renewals, Watchdog: dog})
	case "takes":
		return s.happens(arbiter.Take{Group: group, Boot: self, Protection: s.cfg.Protection, Accept: s.cfg.Accept, Addresses: with, RunID: s.served[node], Seen: arbiter.See(s.ledger, group)})
	case "assigns":
		return s.happens(arbiter.Assign{Group: group, Boot: self, Epoch: g.Epoch, Seen: s.ledger.Nodes[node].Renewals, Addresses: with})
	case "releases":
		return s.happens(arbiter.Release{Group: group, Boot: self, Epoch: g.Epoch, Dirty: len(more) > 0 && more[0] == "dirty"})
	case "intends":
		return s.happens(arbiter.Intent{Group: group, Boot: self, Epoch: g.Epoch, Suspect: g.Suspect})
	case "orders": // its operator does
		return s.happens(arbiter.Order{Boot: self, Target: s.boot(more[0]), Seen: s.ledger.Nodes[more[0]].Renewals, Force: true, Operator: "ann", Reason: "smoke"})
	case "cuts": // in its open fence; then on, off or restore
		return s.cuts(self, arbiter.Then(strings.TrimPrefix(more[0], "restore")))
	case "reports":
		return s.happens(arbiter.Report{Boot: self, Target: g.Suspect, Group: group, Epoch: g.Epoch, Outcome: "unknown", Detail: "no answer"})
	case "clears":
		return s.happens(arbiter.Clear{Group: group, Boot: self, Epoch: g.Epoch, Suspect: g.Suspect, Evidence: arbiter.Evidence(more[0])})
	}
	return fmt.Errorf("unknown verb %q", verb)
}

// renewalOf returns a node's next renewal.
func (s *story) renewalOf(node string) arbiter.Renew {
	b := arbiter.Renew{Boot: s.boot(node), Seen: s.ledger.Nodes[node].Renewals, Successors: s.successors[node]}
	if why := s.ineligible[node]; why != "" {
		b.Ineligible = arbiter.Ineligible(map[string]string{"g": why})
	}
	b.Probes = arbiter.Probes(map[string]arbiter.Probe{"g": s.probes[node]}) + s.notes[node].Lines("g")
	if runID, serves := s.served[node]; serves {
		b.Servers = servedAs(runID)
	}
	return b
}

// happens is a command of the world: agreed, and seen at once.
func (s *story) happens(c arbiter.Command) error {
	if err := s.commit(c); err != nil {
		s.say("ledger: %v", err)
	}
	s.see()
	return nil
}

func (s *story) commit(c arbiter.Command) error {
	next, err := arbiter.Apply(s.ledger, c)
	next.Index = s.ledger.Index + 1
	s.ledger = next
	return err
}

func (s *story) see() {
	if s.blind {
		return
	}
	if s.machine != nil {
		s.step(claim.Seen{Record: s.ledger})
	}
	if s.session != nil {
		s.stepSession(claim.Seen{Record: s.ledger})
	}
}

// boot is the life that a node is in.
func (s *story) boot(node string) arbiter.Boot {
	return arbiter.Boot{
		Node: node, Kernel: fmt.Sprintf("k%d", s.boots[node]+1),
		Incarnation: cmp.Or(s.incarnations[node], fmt.Sprintf("i%d", s.boots[node]+1)),
	}
}

// begin makes the machine: machine NODE PROTECTION [outrank=a,c] [peers=a,c] [accept=watchdog]
// [grace=10s] [asks] [database] [services] [rebooted].
func (s *story) begin(w []string) error {
	s.cfg = claim.Config{Group: "g", Self: s.boot(w[0]), Protection: arbiter.Protection(w[1]), TTL: ttl, Margin: margin}
	s.cfg.Addresses = usualAddress
	for _, opt := range w[2:] {
		name, names, _ := strings.Cut(opt, "=")
		switch name {
		case "outrank":
			s.cfg.Outrank = strings.Split(names, ",")
		case "peers":
			s.cfg.Peers = strings.Split(names, ",")
		case "addresses":
			s.cfg.Addresses = set(opt)
		case "others":
			s.cfg.Others = strings.Split(names, ",")
		case "left":
			s.cfg.Left = strings.Split(names, ",")
		case "rebooted": // and not registered yet
			s.boots[w[0]]++
			s.cfg.Self = s.boot(w[0])
		case "database":
			s.cfg.Database = true
		case "services":
			s.cfg.Services = true
		case "asks":
			s.cfg.Asks = true
		case "grace":
			grace, err := time.ParseDuration(names)
			if err != nil {
				return err
			}
			s.cfg.Grace = grace
		case "accept":
			s.cfg.Accept = arbiter.AcceptOf(arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified, arbiter.WatchdogAssumed)
			if names != "watchdog" {
				s.cfg.Accept = arbiter.AcceptOf(arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified, arbiter.Evidence(names))
			}
		default:
			return fmt.Errorf("unknown option %q", opt)
		}
	}
	s.cfg.Shared = s.link.anew()
	s.machine, s.node = claim.New(s.cfg), claim.NewSession(s.cfg.Self, "", ttl, margin)
	s.step(claim.Ticked{})
	s.see()
	return nil
}

// usualAddress is that of g in a story that names none. The output leaves it out.
const usualAddress = "address-of-g"

// set is the addresses in what=1,2.
func set(opt string) string {
	_, names, _ := strings.Cut(opt, "=")
	return arbiter.Addresses(strings.Split(names, ",")...)
}

// restart is a new process of the same boot. With "keeping" it inherits what the old one had up; with "demoted" it knows that
// nothing is.
func (s *story) restart(w []string) error {
	cfg := s.cfg
	if v := s.machine.View(); len(w) > 0 && w[0] == "keeping" {
		if !v.Keeps {
			s.say("nothing to keep")
			return s.restart(nil)
		}
		cfg.Inherited = &claim.Inheritance{Epoch: v.Group.Epoch, Deadline: v.Deadline, Addresses: v.Addresses}
	}
	for _, opt := range w {
		if strings.HasPrefix(opt, "addresses=") { // by a changed file
			cfg.Addresses = set(opt)
			s.cfg.Addresses = cfg.Addresses
		}
	}
	cfg.Shared = s.link.anew()
	if slices.Contains(w, "started") { // the run directory has a list of started services
		cfg.Abandoned = s.machine.View().Group.Epoch
	}
	cfg.Demoted = slices.Contains(w, "demoted")
	s.machine, s.node = claim.New(cfg), claim.NewSession(cfg.Self, "", ttl, margin)
	s.pending, s.closing, s.said = nil, false, ""
	s.blind = slices.Contains(w, "unseen")
	s.step(claim.Ticked{})
	s.see()
	return nil
}

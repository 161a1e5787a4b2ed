package sim

import (
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Plan is what is decided about a history before it begins.
type Plan struct {
	Seed              uint64
	Protection        arbiter.Protection
	Members           int // nodes that may hold
	Groups            int
	TTL               time.Duration
	Margin            time.Duration
	Reconnect         time.Duration // how long a node needs to reach the ledger after an outage, at most
	Lateness          time.Duration // of the kernel's dead-man, at most
	DeadMan           bool          // the kernel lets addresses go by itself
	Drift             int64         // by how many ppm a clock may run fast or slow
	Faults            int           // how many things go wrong
	Mostly            int           // a fault that is most of them; 0: none is
	Storm             time.Duration // for how long
	Copies            float64       // per cent of the commands that come once more, much later
	HookTime          time.Duration // of a hook that works, at most
	StuckHooks        float64       // per cent of the hooks that hang in the kernel
	Watchdogs         bool          // nodes may have a watchdog, and its assumed reset is accepted
	DogTime           time.Duration // after which one resets its machine
	DeadBMC           float64       // per cent of the nodes whose BMC is silent while the storm lasts
	HeldUp            float64       // per cent of the calls of a watchdog that reach it late
	SlowDriver        bool          // each takes two thirds of its time, as long as it may
	HeldUpShots       float64       // per cent of the times that a daemon is frozen right before it shoots
	PowerOnAfterFence bool          // fenced machines get their power back
	Paths             int           // how often a member misses a power device that others reach
	Liars             bool          // power devices may lie
	Guessers          bool          // power devices that lose sight of a machine say off
	Manual            bool          // rejoin: manual, on every node
	Maintenances      int           // per cent of an operator's looks that begin or end a maintenance
	Orders            int           // per cent of an operator's looks that order a fence
	Strict            int           // how many members take no operator's word
	LostAdverts       float64       // per cent
	// Apply replaces the ledger's own function, unless it is nil.
	Apply            func(arbiter.Record, arbiter.Command) (arbiter.Record, error)
	DeadKeeps        bool          // a kernel takes nothing down once its boot was declared dead
	TTLs             bool          // a node's file may have twice the ttl, after each start
	Reloads          bool          // files are changed while the daemon runs
	StaleFiles       bool          // a node finds its directories as they were some time ago
	Releases         bool          // nodes may run the release before, until they are started again
	Displaces        bool          // a foreign replica can take the standby's connection, as on MySQL
	AddressConflicts bool          // somebody on the link forges adverts
	Unnamed          bool          // nodes can't read the UUIDs of their machines
	Unseen           bool          // nobody looked whose power the devices cut
	Databases        bool          // there is one behind the first group
	Never            bool          // a database never goes on with one copy
	NoMarker         bool          // a server has a partner as soon as it waits for one
	TimeOuts         bool          // the guard holds answers back, for clients with time-outs
	Blunders         bool          // people change the settings, the replicas and the disks of database servers
	Ails             bool          // disks fill and hang, backups lock, and servers are slow
	Prompt           bool          // no message is slow or lost, unless a fault says so
	Rewinds          bool          // a replica cuts off what the keeper says was never acknowledged
	BeforeInit       bool          // there was no db init yet
	CopyTime         time.Duration // that a copy of a database takes, besides a few seconds
	Stops            bool          // operators stop database servers
	Detaches         bool          // operators detach databases, and attach them again
	Virtual          bool          // nothing tells a machine from others, so its new boot proves nothing
	StaysOff         bool          // nobody but a daemon switches a machine on
	Moves            bool          // the ledger is sealed in the storm, and the nodes move to another one
	Applications     bool          // the keepers watch their clients
	Observed         bool          // nodes publish their findings, and the third voter of two members runs a daemon
	Renames          bool          // each node's file may call the groups otherwise, after each start

	Async  bool // the files list the last member in database.async
	Probes bool // a running kernel answers pings and connections

	Listing       listing // the groups' services at the beginning; zero: they have none
	ItemFaults    int     // how many things happen to items
	Edits         int     // how often the listing is edited
	Interruptions float64 // per cent of the starts and stops of items that a fault strikes

	AloneAfter   time.Duration // 0: two seconds
	Replacements int           // how often the primary gets a reason to replace its standby
	Arbiter      bool          // three members that are observed have one, too
	Readers      bool          // the second group has the addresses of the database's readers

	Unfenced     bool          // the database may fail over without a power fence
	Deposals     int           // how often its primary is lost
	AcceptsLoss  bool          // an operator runs db accept-loss at any time
	Upgrades     bool          // all nodes begin with the release before, and a file that asks for a power fence
	Switches     bool          // a node's file may ask for a power fence, after each start
	Reconnects   bool          // a server that restarts acknowledges to its last source
	AcksFirst    bool          // a replica acknowledges to its old source while it changes to another
	DemoteWithin time.Duration // how long a demotion may wait for commits; 0: a second

	Grace time.Duration // cluster.reconnect_grace

	Voting bool // the ledger needs the daemons of most members

	Failsafe bool // holders ask their heirs for promises
	Toggles  bool // a node's file may turn that off, after each start
	Absences int  // how often the ledger is away for long, for all nodes or for some
	Newcomer bool // the last member is in no file at first; it is added, and may be removed again

	RebuildsOnMissingLog bool

	Differences int // how often servers come to differ at the same place in the log, or seem to

	Preempt      bool // groups return to their preferred members, and have a check with a weight
	PreemptDelay time.Duration

	SlowCheck slowCheck
}

// PlanOf is the plan of a seed.
func PlanOf(seed uint64, protection arbiter.Protection) Plan {
	r := rand.New(rand.NewPCG(seed, 1))
	p := Plan{
		Seed: seed, Protection: protection, Members: 2 + r.IntN(2), Groups: 1 + r.IntN(2),
		TTL: 3 * time.Second, Margin: 100 * time.Millisecond, Lateness: 50 * time.Millisecond,
		DeadMan: true, Drift: 4990, Faults: 10 + r.IntN(30), Storm: 45 * time.Second,
		HookTime: 300 * time.Millisecond, Copies: 2, LostAdverts: 5,
	}
	if protection == arbiter.ProtectFence {
		p.DeadMan = r.IntN(3) > 0 // fencing must not need it
		p.PowerOnAfterFence, p.Paths = r.IntN(3) == 0, r.IntN(6)
		p.Orders, p.Maintenances = 8, 15
		p.Liars, p.Manual = r.IntN(6) == 0, r.IntN(3) == 0
		p.Strict = max(0, r.IntN(p.Members+3)-2)
		p.Guessers = r.IntN(5) == 0 && !p.Liars
		known := r.IntN(3)
		p.Unnamed, p.Unseen = known == 1, known == 2
	}
	return p
}

func (p Plan) demoteWithin() time.Duration { return max(p.DemoteWithin, time.Second) }

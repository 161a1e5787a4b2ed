package exception

// Exceptions that narrow a guarantee.
var (
	LyingDevice = add(Exception{
		Name: "a fence device lied about the node",
		Reason: "The ledger has believed a false reading of off. The node must still drop everything once it " +
			"learns of that.",
		Manual:  "A false `off` lets a node take over while the previous holder still runs.",
		Example: History{"sim TestExceptionStories/fence devices lie", 1},
	})
	ResumesWithVIP = add(Exception{
		Name:    "a paused machine resumes with its VIP",
		Reason:  "Its clock stood still, and its group has no power fence. It serves for the rest of its lease.",
		Manual:  "yes, except for up to a ttl after a paused machine resumes",
		Example: History{"sim TestExceptionStories/a short pause stops the primary's clock", 1},
	})
	DeposedPrimary = add(Exception{
		Name:   "a replaced primary still runs",
		Reason: "It was replaced without a power fence. It may stay writable for as long as its commits wait.",
		Manual: "A standby *detaches* before it is promoted: it stops replicating, so the previous primary " +
			"can't complete another commit.",
		Example: History{"sim TestExceptionStories/a short pause stops the primary's clock", 1},
	})
	CommandUnderWay = add(Exception{
		Name:    "a power-off command is under way",
		Reason:  "It was sent in time, and arrives within the margin after the right to fence has ended.",
		Manual:  "No command arrives more than one margin after its sender has lost the right to fence.",
		Example: History{"sim TestExceptionStories/a new daemon registers as the command is sent", 2},
	})
	VirtualReboot = add(Exception{
		Name:    "a virtual machine has rebooted",
		Reason:  "Nothing identifies its hardware, so its previous boot still blocks the group.",
		Manual:  "The reboot of a virtual machine doesn't prove that its previous copy has stopped.",
		Example: History{"sim TestStories/all virtual machines lose power", 1},
	})
	PowerCycle = add(Exception{
		Name:   "a rebooted virtual primary is power-cycled",
		Reason: "It renews its lease, but holds no group, and its database waits for its previous boot.",
		Manual: "So if a primary in a `fence` group reboots and no standby may take over, solevip switches " +
			"that virtual machine off and on once more.",
		Example: History{"sim TestStories/all virtual machines lose power", 1},
	})
	RebootedTogether = add(Exception{
		Name:    "virtual machines have rebooted together",
		Reason:  "The fenced node holds only groups that wait for it to fence a previous boot of the fencing node.",
		Manual:  "To keep them from waiting forever, solevip may fence one of them although it renews its lease.",
		Example: History{"sim TestExceptionStories/two virtual machines reboot and swap groups", 1},
	})
	PowerOnWithoutNews = add(Exception{
		Name:   "a member switches a machine on without news from the ledger",
		Reason: "Switching on needs no quorum, so the member acts on the last record that it has read.",
		Manual: "A member that can't read the ledger may do so although the machine has since been ordered off " +
			"or taken out of service, or is being fenced again.",
		Example: History{"sim TestPowerOnStories/an operator orders a node off, and a member is cut off", 1},
	})
	RestoredVoter = add(Exception{
		Name:   "a voter was put back to a snapshot",
		Reason: "The ledger has forgotten a holder, and gives its epoch out again.",
		Manual: "solevip still waits for that holder's lease to end, but doesn't fence it, and may use its " +
			"epoch twice.",
		Example: History{"ledgers TestARestoredVoterGivesNoSecondHolder/raft", 1},
	})
	UnsafeReplication = add(Exception{
		Name: "replication has just become unsafe",
		Reason: "The write was acknowledged before a daemon that could see the server had two heartbeats to " +
			"report the fault.",
		Manual: "If replication becomes unsafe, a failover can lose the commits from before solevip had two " +
			"heartbeats to notice it.",
		Example: History{"sim TestIncompleteCopies/it is the standby", 2},
	})
	RecentSnapshot = add(Exception{
		Name: "the primary was rolled back to a recent snapshot",
		Reason: "The files have the trusted id and the last reported heartbeat, so nothing shows that they " +
			"are older.",
		Manual: "If you roll the primary back to a snapshot that has the last reported heartbeat, the commits " +
			"since that snapshot are lost.",
		Example: History{"sim TestExceptionStories/a lone primary is rolled back by a moment", 1},
	})
	AcceptedLoss = add(Exception{
		Name:    "an operator has accepted the loss",
		Reason:  "The writes are missing on the server that db accept-loss has named.",
		Manual:  "Where that is impossible, the VIP stays down, `solevip db status` says why, and you decide.",
		Example: History{"sim TestSpoiledPairs/a lone primary returns after its loss was accepted", 1},
	})
	NextStandbyStopped = add(Exception{
		Name:    "the next standby is stopped during a replacement",
		Reason:  "There is no replica left to wait for.",
		Manual:  "They stop waiting early if you stop the replica that was to become the standby.",
		Example: History{"sim TestExceptionStories/the next standby is stopped", 1},
	})
	LastStandbyStopped = add(Exception{
		Name:    "the standby is stopped, and no other replica replicates",
		Reason:  "A replacement failed to begin, so the standby kept its role. There is no replica left to wait for.",
		Manual:  "They also stop waiting if you stop the standby while the other replica doesn't replicate.",
		Example: History{"sim TestExceptionStories/the standby is stopped while no other replicates", 1},
	})
	FailedStartWorks = add(Exception{
		Name:    "a member succeeds after a failed start",
		Reason:  "The status ruled a failover out because of that failure, and the member took over.",
		Manual:  "A member whose last start or stop failed may succeed at its next attempt.",
		Example: History{"sim TestExceptionStories/a failed start is repaired", 1},
	})
	FailedStartStaysShown = add(Exception{
		Name:   "a failed start stays in the status",
		Reason: "Its cause is gone, but only another start can show that.",
		Manual: "Its `promote-failed` may stay after the cause has gone, until a start succeeds there or you " +
			"reload its daemon.",
		Example: History{"sim TestNoProblemOutlivesItsCause/services", 2},
	})
	FailedMemberFences = add(Exception{
		Name:    "a member that can't start fences for another",
		Reason:  "The status judges each member alone, and ruled a failover out because of the other's fence device.",
		Manual:  "Even if it fails again, it may first fence the holder for a member that can't.",
		Example: History{"sim TestExceptionStories/only a member that can't start reaches the device", 1},
	})
	UnprovedStandby = add(Exception{
		Name:    "a standby takes over without proof in the status",
		Reason:  "The ledger still named it, and the checks of G7 found every commit there.",
		Manual:  "And a standby may have every commit although the status has no proof of that.",
		Example: History{"sim TestExceptionStories/a standby that applies nothing recovers in time", 1},
	})
)

// Exceptions in the checks of leases and evidence.
var (
	ClockStoodStill = add(Exception{
		Name: "a machine's clock stood still",
		Reason: "The checks measure a lease by its holder's clock. After such a pause, it has ended although " +
			"that clock says otherwise.",
		Example: History{"sim TestExceptionStories/a short pause stops the primary's clock", 1},
	})
	ExpirySuffices = add(Exception{
		Name:    "a lease group counts a running boot as ended",
		Reason:  "A clone has replaced it. Under protection lease it is enough that the boot has the VIP down.",
		Example: History{"sim TestStories/a copy of a holder is switched on, under lease", 1},
	})
	JustThawed = add(Exception{
		Name: "a frozen daemon has just resumed",
		Reason: "It carries out what it decided before it was frozen, and only then reads what has happened " +
			"since. In a lease group, that may be the start of a service.",
		Example: History{"sim TestExceptionStories/fencing nodes are frozen before their commands", 7},
	})
	KernelRefuses = add(Exception{
		Name: "the kernel refuses a call",
		Reason: "While netlink fails, a daemon can't add or remove an address, and can't keep the usual order " +
			"of its services.",
		Example: History{"sim TestGuarantees/fence", 39},
	})
	OldRunDirectory = add(Exception{
		Name: "the run directory was put back",
		Reason: "It names an earlier epoch, for which the permit extends nothing, or hides that a service has " +
			"stopped since.",
		Example: History{"sim TestExceptionStories/the run directory is put back by one move", 2},
	})
	LeaseFromBeforeImport = add(Exception{
		Name:    "a lease is from before an import",
		Reason:  "The import has made its holder the suspect. Nobody else starts before that lease has ended.",
		Example: History{"sim TestMoveStories/the ledger moves, with a database", 1},
	})
	OutdatedRequest = add(Exception{
		Name:    "a request for a group names an old renewal",
		Reason:  "A daemon that was frozen may send it despite its promise. No ledger accepts it.",
		Example: History{"sim TestGuarantees/lease", 1036},
	})
	WatchdogEndsWithDaemon = add(Exception{
		Name: "the watchdog stops with its daemon",
		Reason: "Nothing is up by then. The ledger lists the watchdog until the next daemon registers or " +
			"takes a group.",
		Example: History{"sim TestGuarantees/watchdogs", 31},
	})
	WatchdogCallFails = add(Exception{
		Name:    "a call of the watchdog failed or was late",
		Reason:  "The machine is reset although the daemon tried to feed the watchdog in time.",
		Example: History{"sim TestGuarantees/failsafe and watchdogs", 1009},
	})
)

// Exceptions in the checks of fencing.
var (
	SwitchedOnBetweenReadings = add(Exception{
		Name:    "a power-cycled machine was switched on too early",
		Reason:  "Something else switched it on between the two readings, so the command is repeated, at most twice.",
		Example: History{"sim TestExceptionStories/a machine is switched on between two readings", 1},
	})
)

// Exceptions in the checks of services.
var (
	DemotionBesideHungService = add(Exception{
		Name:    "a demote hook runs while a service hangs",
		Reason:  "The hook doesn't wait for a service that can't be stopped. The release is then not clean.",
		Example: History{"sim TestGuarantees/services under fence", 11},
	})
	RefusedSwitchover = add(Exception{
		Name:    "a database has refused a switchover",
		Reason:  "The services below it were stopped first, and are started again.",
		Example: History{"sim TestServiceStories/a stop times out, and the switchover is refused", 1},
	})
	StartJustEnded = add(Exception{
		Name:    "a slow start ended just before the restart",
		Reason:  "It ended between the check that decided the restart and the stop.",
		Example: History{"sim TestExceptionStories/a start that has timed out ends after a check", 2},
	})
	RestingMember = add(Exception{
		Name:    "a member rests after a service's failure",
		Reason:  "For a minute it is refused as the target of a switchover, which may outlast the time for recovery.",
		Example: History{"sim TestGuarantees/failback of services", 1017},
	})
)

// Exceptions in the checks of databases.
var (
	AddsStandbyAgain = add(Exception{
		Name:    "the primary adds its standby once more",
		Reason:  "A late copy of an earlier command has dropped the standby after all was well, once.",
		Example: History{"sim TestGuarantees/databases", 6},
	})
	LateAcknowledgement = add(Exception{
		Name:    "an acknowledgement arrives after its sender's promotion",
		Reason:  "The ledger names another standby by then, but the new primary has those writes.",
		Example: History{"sim TestExceptionStories/acknowledgements are slow during a failover", 1},
	})
)

// Exceptions in the checks of the status.
var (
	OutageLooksShorter = add(Exception{
		Name:    "the history shows an outage as too short",
		Reason:  "It counts from the holder's last renewal, and that was agreed long after the holder had crashed.",
		Example: History{"sim TestExceptionStories/renewals arrive after the holder's crash", 1},
	})
	DeviceNotCheckedYet = add(Exception{
		Name:    "a fence device has not been checked since the faults",
		Reason:  "The standby has every commit, but the last check, up to a minute ago, still rules a failover out.",
		Example: History{"sim TestGuarantees/services and databases", 1027},
	})
	NewCopyNotListedYet = add(Exception{
		Name:    "a rebuilt replica is not trusted yet",
		Reason:  "Not every node has learnt the id of its new copy from the ledger.",
		Example: History{"sim TestExceptionStories/the ledger learns late of a rebuild", 1},
	})
)

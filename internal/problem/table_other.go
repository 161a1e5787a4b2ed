package problem

// commandRows are the codes that only a command such as doctor finds. It gives each finding a level
// of its own.
var commandRows = sameRow(Row{Severity: Warning, Until: Rerun},
	NotChecked, NoDaemon, DaemonStopped, DaemonHangs, UpgradeWaits, FileChanged, PeerUnreachable,
	PeerRejects, PortBlocked, AdvertsUnanswered, FenceDeviceFails, FirewallRule, AddressUnanswered,
	AddressUnmanaged, OwnAddressMissing, InterfaceDown, OtherManager, KernelSetting, Unsupported, ClockSlewed,
	StateDiskSlow, StateInMemory, LoneBMC, PowerButton, UnitSetting, LoginsDiffer,
	KeysNotCopied, VersionUntested, AutomaticUpdates,
)

// fenceRows are the causes of a failed fence, or of a failed check of a device. Only a test that
// passes ends a [FenceFalseOff] that a test has found.
var fenceRows = sameRow(Row{Severity: NoFailover, Until: DeviceCheck},
	FenceCalledOff, FenceLoginRefused, FenceUntrusted, FenceNoCipher, FenceNoSession, FenceOtherMachine,
	FenceFalseOff, FenceMayGuess, FenceStarting, FenceUnusable, FenceProgramFailed, FenceRequestRefused,
	FenceStillOn, FenceUnclear, FenceNotSent, FenceNoAnswer, FenceDeviceError, FenceNoResult,
)

// stateRows are the steps of a group's ordinary life.
var stateRows = sameRow(Row{Severity: Normal, Until: LedgerChange},
	ReasonHolding, ReasonHoldingInPart, ReasonHeldElsewhere, ReasonClaimedElsewhere, ReasonVRRPBackup,
	ReasonVotesOnly, ReasonNotAMember, ReasonStartDelay, ReasonChecksPending, ReasonDaemonStopping,
	ReasonAwaitingLedger, ReasonAwaitingUpgrade, ReasonNotRegistered, ReasonRegistered, ReasonCheckingLink,
	ReasonAddressInOtherGroup, ReasonAddressesUnknown, ReasonOutranked, ReasonMoving, ReasonLeaseRuns,
	ReasonBackingOff, ReasonAsking, ReasonSuspectMayRelease, ReasonSuspectMayReconnect, ReasonFencing,
	ReasonBeingFenced, ReasonPromoting, ReasonBinding, ReasonStopping, ReasonAwaitingProbe, ReasonReleasing,
	ReasonWatchdogIdle, ReasonWatchdogArming, ReasonWatchdogArmed,
)

func sameRow(row Row, codes ...Code) map[Code]Row {
	rows := map[Code]Row{}
	for _, c := range codes {
		rows[c] = row
	}
	return rows
}

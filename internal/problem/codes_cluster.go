package problem

// Other is a text that came without a code.
const Other Code = "other"

// These keep a group down, or keep another member from taking it over.
const (
	NoQuorum             Code = "no-quorum"
	NoSpareVote          Code = "no-spare-vote"
	LedgerOutdated       Code = "ledger-outdated"
	LedgerSealed         Code = "ledger-sealed"
	Maintenance          Code = "maintenance"
	StoppedInMaintenance Code = "stopped-in-maintenance"
	NodeSilent           Code = "node-silent"
	NodeFenced           Code = "node-fenced"
	NodeBarred           Code = "node-barred"
	FailbackSuspended    Code = "failback-suspended"
	DrainStuck           Code = "drain-stuck"
	NodeOutOfService     Code = "node-on-standby"
	CheckFailing         Code = "check-failing"
	NodeIneligible       Code = "node-unfit"
	NotPromoted          Code = "not-promoted"
	OtherFile            Code = "other-file"
	NoFenceDevice        Code = "no-fence-device"
	FencePathBroken      Code = "fence-path-broken"
	NotProvedOff         Code = "not-proved-off"
	PromoteFailed        Code = "promote-failed"
	DemoteFailed         Code = "demote-failed"
	NotSetUp             Code = "database-not-set-up"
	Detached             Code = "database-detached"
	ServerDown           Code = "database-server-down"
	NoStandby            Code = "database-no-partner"
)

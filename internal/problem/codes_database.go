package problem

import "strings"

// OfDatabase reports whether a code is about the database behind a group.
func (c Code) OfDatabase() bool { return strings.HasPrefix(string(c), "database-") }

// These say why a database takes no writes, or why its standby can't take over.
const (
	DatabaseSettling    Code = "database-settling"
	DatabaseUnreported  Code = "database-unreported"
	DatabaseOutdated    Code = "database-outdated"
	DatabasePrimaryGone Code = "database-writer-gone"
	ServerStopped       Code = "database-server-stopped"
	ServerClosed        Code = "database-server-closed"
	WritesHang          Code = "database-writes-hang"
	WritesHeldUp        Code = "database-writes-held-up"
	ServerSilent        Code = "database-server-silent"
	RefusesEverybody    Code = "database-refuses-everybody"
	CommitsWait         Code = "database-commits-wait"
	DiskFull            Code = "database-disk-full"
	NeedsCopy           Code = "database-needs-copy"
	NeedsRebuild        Code = "database-needs-rebuild"
	ErrantTransactions  Code = "database-extra-transactions"
	NotReceiving        Code = "database-not-receiving"
	NotApplying         Code = "database-not-applying"
	Behind              Code = "database-behind"
	ServerRestarted     Code = "database-server-restarted"
	Unconfirmed         Code = "database-unconfirmed"
	CommitsDontWait     Code = "database-commits-dont-wait"
	ForeignReplica      Code = "database-stranger"
	WritesLeftOut       Code = "database-writes-left-out"
	DataDiffer          Code = "database-data-differ"
	BeingVerified       Code = "database-being-verified"
	LogBypassed         Code = "database-log-bypassed"
	CommitsMissing      Code = "database-commits-missing"
	OnlyCopy            Code = "database-only-copy"
	UnsafeSetting       Code = "database-unsafe-setting"
)

// These are what the rehearsal of a takeover finds.
const (
	CannotConfigure    Code = "database-cannot-configure"
	ClientsMissing     Code = "database-clients-missing"
	ClientRefused      Code = "database-client-refused"
	DataUnreadable     Code = "database-data-unreadable"
	LoginPluginMissing Code = "database-login-plugin-missing"
	StaysReadOnly      Code = "database-stays-read-only"
)

// These are further faults that a node finds in its own server.
const (
	DiskLow                Code = "database-disk-low"
	LoginsSlow             Code = "database-logins-slow"
	ServerNotFound         Code = "database-not-found"
	LoginsRefused          Code = "database-logins-refused"
	ConnectionsFull        Code = "database-connections-full"
	LogKeptBriefly         Code = "database-log-kept-briefly"
	SlotNotCopied          Code = "database-slot-not-copied"
	SlotLost               Code = "database-slot-lost"
	SlotKeepsLog           Code = "database-slot-keeps-log"
	NoLog                  Code = "database-no-log"
	UnsafeTables           Code = "database-unsafe-tables"
	EventsOff              Code = "database-events-off"
	WritableReplica        Code = "database-writable-replica"
	OtherSource            Code = "database-other-source"
	ReplicationByHand      Code = "database-replication-not-set-up"
	ReplicationAccount     Code = "database-replication-account"
	ReplicationUnprotected Code = "database-replication-unprotected"
	PackageWaits           Code = "database-package-waits"
	DatabaseUnit           Code = "database-unit"
	DatabaseProgramMissing Code = "database-program-missing"
	CannotCopy             Code = "database-cannot-copy"
	TablespaceMissing      Code = "database-tablespace-missing"
	BadServerFile          Code = "database-bad-server-file"
	SettingsDiffer         Code = "database-settings-differ"
	VersionsDiffer         Code = "database-versions-differ"
	LoginsDiffer           Code = "database-logins-differ"
	KeysNotCopied          Code = "database-keys-not-copied"
	VersionUntested        Code = "database-version-untested"
	SlowSetting            Code = "database-slow-setting"
	SignalOff              Code = "database-signal-off"
	DurabilityWaived       Code = "database-durability-waived"
	RestartPending         Code = "database-restart-pending"
	WritesKept             Code = "database-writes-kept"
	ArchiverFails          Code = "database-archiver-fails"
	ArchiveGap             Code = "database-archive-gap"
	BeingFixed             Code = "database-being-mended"
)

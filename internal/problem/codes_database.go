package problem

// These say why a database takes no writes, or why its partner can't take over.
const (
	DatabaseSettling   Code = "database-settling"
	DatabaseUnreported Code = "database-unreported"
	DatabaseRestored   Code = "database-ledger-restored"
	DatabaseOutdated   Code = "database-outdated"
	DatabaseWriterGone Code = "database-writer-gone"
	ServerStopped      Code = "database-server-stopped"
	ServerClosed       Code = "database-server-closed"
	WritesHang         Code = "database-writes-hang"
	CommitsWait        Code = "database-commits-wait"
	DiskFull           Code = "database-disk-full"
	NeedsCopy          Code = "database-needs-copy"
	ExtraTransactions  Code = "database-extra-transactions"
	NotReceiving       Code = "database-not-receiving"
	NotApplying        Code = "database-not-applying"
	Behind             Code = "database-behind"
	ServerRestarted    Code = "database-server-restarted"
	Unconfirmed        Code = "database-unconfirmed"
	CommitsDontWait    Code = "database-commits-dont-wait"
	Stranger           Code = "database-stranger"
	WritesLeftOut      Code = "database-writes-left-out"
	UnsafeSetting      Code = "database-unsafe-setting"
)

package problem

// ledgerRows are about the ledger and its backends.
var ledgerRows = map[Code]Row{
	LedgerNotFormed:       {Severity: NoFailover, Until: Answer, SupersedesAll: []Code{NoQuorum}},
	VoterUnreachable:      {Severity: Warning, Until: Answer, SupersedesAll: []Code{NoSpareVote}},
	EtcdMemberUnreachable: {Severity: Warning, Until: Answer, SupersedesAll: []Code{NoSpareVote}},

	LedgerImportWaits:  {Severity: NoFailover, Until: Renewal},
	LedgerRolledBack:   {Severity: NoFailover, Until: Order},
	OtherLedger:        {Severity: NoFailover, Until: Order},
	LedgerUnreadable:   {Severity: NoFailover, Until: Answer},
	LedgerCopiesDiffer: {Severity: NoFailover, Until: Answer},
	LedgerDiskFailed:   {Severity: NoFailover, Until: Reload},
	LedgerDiskNew:      {Severity: Warning, Until: Answer},
	LedgerDiskPutBack:  {Severity: Warning, Until: Quiet}, // an hour, as the disk may lose writes again
	LedgerDiskStalled:  {Severity: Warning, Until: Retry},
	LedgerSpareRefuses: {Severity: BarsTakeover, Until: Answer},
	NodeNotAdded:       {Severity: Warning, Until: Order},
	NodeJoining:        {Severity: Normal, Until: Answer},
	VoterNotInFile:     {Severity: Warning, Until: Order},

	ArbiterUnreachable: {Severity: Warning, Until: Answer},
	ArbitersOverloaded: {Severity: Warning, Until: Answer},
	ArbitersRefuse:     {Severity: NoFailover, Until: Answer},
	ArbitersTooSlow:    {Severity: Warning, Until: Reload},

	EtcdEndpointUnreachable: {Severity: Warning, Until: Answer},
	EtcdFull:                {Severity: NoFailover, Until: Answer},
	EtcdFilling:             {Severity: Warning, Until: Answer},
	EtcdRefuses:             {Severity: NoFailover, Until: Answer},
	EtcdOpen:                {Severity: Warning, Until: Answer},
	EtcdCredentialsUnused:   {Severity: Warning, Until: Answer},
	EtcdAlarm:               {Severity: Warning, Until: Answer},
	EtcdRelease:             {Severity: Advice, Until: Answer},
	EtcdStatusDenied:        {Severity: Advice, Until: Answer},
	EtcdRequestLimit:        {Severity: Warning, Until: Answer},
	EtcdNotCompacted:        {Severity: Warning, Until: Retry},

	StateDiskFull: {Severity: Warning, Until: HostCheck, Scope: PerDevice, Supersedes: []Code{NoSpareVote}},
}

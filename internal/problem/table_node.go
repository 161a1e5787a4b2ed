package problem

// nodeRows are about a node's daemon, files, devices and network.
var nodeRows = map[Code]Row{
	FileRefused:      {Severity: Warning, Until: Reload}, // or once the refused edit is undone
	FileMistake:      {Severity: Warning, Until: Reload},
	FileDoubtful:     {Severity: Advice, Until: Reload},
	FileCannotReload: {Severity: Warning, Until: Reload},
	PartMissing:      {Severity: Warning, Until: Reload},
	PathUnusable:     {Severity: Warning, Until: HostCheck},
	PathExposed:      {Severity: Warning, Until: HostCheck},
	ProgramCannotRun: {Severity: Warning, Until: HostCheck},
	RunDirUnwritable: {Severity: Warning, Until: HostCheck},
	StartWouldFail:   {Severity: BarsTakeover, Until: HostCheck, RefusesSwitchover: true},
	UserMissing:      {Severity: Warning, Until: HostCheck},
	InterfaceMissing: {Severity: Warning, Until: HostCheck},

	WatchdogBroken:        {Severity: Warning, Until: Start}, // the device is retried while a group needs it
	WatchdogStarved:       {Severity: Outage, Until: Renewal},
	ReasonWatchdogStarved: {Severity: Outage, Until: Renewal},
	WatchdogSoft:          {Severity: Warning, Until: Reload},
	WatchdogUnstoppable:   {Severity: Warning, Until: Reload},

	AddressContested:         {Severity: Outage, Until: Packets},
	ReasonAddressTaken:       {Severity: Outage, Until: Packets},
	ReasonContested:          {Severity: Outage, Until: Packets},
	NoRouteToClients:         {Severity: BarsTakeover, Until: HostCheck},
	GatewayStale:             {Severity: BarsTakeover, Until: Packets},
	ReasonUnreachable:        {Severity: Outage, Until: HostCheck},
	ReasonHoldingWithTrouble: {Severity: Warning, Until: Retry},
	NodePortTaken:            {Severity: BarsTakeover, Until: HostCheck},
	NodePortUnserved:         {Severity: BarsTakeover, Until: HostCheck},
	NodePortUnfiltered:       {Severity: Warning, Until: Order},
	RouteWaiting:             {Severity: Warning, Until: Retry},
	AdvertsUnheard:           {Severity: Warning, Until: Packets},
	AdvertsUnsent:            {Severity: Warning, Until: Retry},
	AdvertSocket:             {Severity: Warning, Until: Quiet},
	AdvertMisrouted:          {Severity: Warning, Until: Quiet},
	TwoActive:                {Severity: Warning, Until: Quiet},
	RouterMismatch:           {Severity: Warning, Until: Packets},
	RivalRouter:              {Severity: BarsTakeover, Until: Packets},
	ForeignRouter:            {Severity: Warning, Until: Packets},
	TwinRouter:               {Severity: Warning, Until: Packets},

	CertificateEnding:     {Severity: Warning, Until: HostCheck},
	CertificateInvalid:    {Severity: Warning, Until: HostCheck},
	CertificateUnusable:   {Severity: Warning, Until: HostCheck},
	NotificationFailed:    {Severity: Warning, Until: Retry}, // after a refusal, only the next event is one
	LogNotWritten:         {Severity: Warning, Until: Retry},
	CheckStale:            {Severity: Warning, Until: HealthCheck},
	FailsafeNotServed:     {Severity: Warning, Until: Retry},
	HeirUnreachable:       {Severity: Warning, Until: Answer},
	MetricsNotServed:      {Severity: Warning, Until: Retry},
	CopiesNotServed:       {Severity: Warning, Until: Retry},
	VirtualServerNoQuorum: {Severity: Degraded, Until: HealthCheck},
	RealServerDown:        {Severity: Warning, Until: HealthCheck},
	ServiceDraining:       {Severity: Normal, Until: HostCheck},
	BalancingFailed:       {Severity: Degraded, Until: Retry},
}

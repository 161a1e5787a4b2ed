package problem

// These are about the daemon, and what the ledger waits for.
const (
	FileRefused         Code = "file-refused"
	GroupNotInFile      Code = "group-not-in-file"
	AddressesUnrecorded Code = "addresses-unrecorded"
	NodeLeftOff         Code = "node-left-off"
	FenceUnverified     Code = "fence-device-unverified"
	HookStuck           Code = "hook-stuck"
	DetachUnfinished    Code = "detach-unfinished"
)

// These are about a node's watchdog.
const (
	WatchdogBroken      Code = "watchdog-broken"
	WatchdogStarved     Code = "watchdog-starved"
	WatchdogSoft        Code = "watchdog-soft"
	WatchdogUnstoppable Code = "watchdog-unstoppable"
)

// These are about the network on which the groups' addresses are.
const (
	AddressContested Code = "address-contested"
	NoRouteToClients Code = "no-route-to-clients"
	GatewayStale     Code = "gateway-stale"
	AdvertsUnheard   Code = "adverts-unheard"
	AdvertsUnsent    Code = "adverts-unsent"
	AdvertSocket     Code = "advert-socket-failed"
	AdvertMisrouted  Code = "advert-misrouted"
	TwoActive        Code = "two-active-routers"
	RouterMismatch   Code = "router-mismatch"
	RivalRouter      Code = "rival-router"
	ForeignRouter    Code = "foreign-router"
	TwinRouter       Code = "twin-router"
)

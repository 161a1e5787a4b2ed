package daemon

var (
	refused = []string{"it has what the writer lacks", "db2 is on standby"}
	allowed = []string{"writer", "add --former to confirm it", "the heartbeat in solevip_partner_ready", "(nobody writes)"}
)

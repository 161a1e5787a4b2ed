package daemon

var (
	refused = []string{"it has what the writer lacks", "db2 is on standby"}
	allowed = []string{"writer", "add --former to confirm it", "the heartbeat in solevip_partner_ready", "(nobody writes)"}
)

type Data struct{ Writer, oldPartnerName, heartbeat, logWriter string }

func lookUpPrimary(w io.Writer) { nextBeatAt() }

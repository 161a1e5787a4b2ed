package problem

// NewPrimaryUnknown is the problem of a restored ledger, in which former was a group's primary.
func NewPrimaryUnknown(group, former string) Problem {
	return Problem{
		Code: PrimaryUnknown,
		What: "solevip's cluster state was restored from a backup in which " + former +
			" was the primary, but another node may have been promoted since",
		Remedy: "choose the node with the newest data: " + AcceptLoss(group),
	}
}

// AcceptLoss shows how to choose a group's primary by hand. It gives up writes, so it belongs in a
// remedy, and is never a problem's Command.
func AcceptLoss(group string) string {
	return Solevip("db", "accept-loss", group) + " --to NODE --reason TEXT"
}

// WithServerStates returns a problem of a group's database with the advice to look at its servers.
func (p Problem) WithServerStates(group string) Problem {
	p.Remedy, p.Command = "to see the state of each server", Solevip("db", "status", group)
	return p
}

// NewBinaryLogOff is the problem of a MariaDB or MySQL server that has given its binary log up.
func NewBinaryLogOff() Problem {
	return Problem{
		Code: NoLog, What: "the database server turned its binary log off after an error",
		Remedy: "fix the cause shown in the server's error log, and restart the server",
	}
}

// ApplierAwaitsAck says what is wrong with a MariaDB or MySQL replica that has a primary's setting.
const ApplierAwaitsAck = "the replica's SQL thread is blocked: it waits for " +
	"a semi-sync acknowledgement, as only a primary should"

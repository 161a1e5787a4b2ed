package problem

// EvidenceWords says how a group's previous holder is known to have stopped. The words follow that
// node's name.
func EvidenceWords(evidence string) string {
	switch evidence {
	case "released":
		return "released the group"
	case "power-off-verified":
		return "is confirmed powered off"
	case "new-boot":
		return "has rebooted"
	case "watchdog-assumed":
		return "is assumed reset by its watchdog"
	case "operator-attested":
		return "was confirmed stopped by an operator"
	case "standby-detached":
		return "could not be fenced, but can't commit without its standby"
	case "expired":
		return "let its lease expire"
	}
	return "is confirmed stopped (" + evidence + ")"
}

// ProtectionWords says what a failover does to a database's primary under the protection in force.
func ProtectionWords(inForce string) string {
	return inForce + map[string]string{
		"fence":                  " (a lost primary is powered off first)",
		"fence+standby-detached": " (a lost primary is powered off first; if that fails, the standby takes over anyway)",
		"lease":                  " (a lost primary is not powered off, but can't commit without its standby)",
	}[inForce]
}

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

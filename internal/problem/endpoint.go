package problem

// Endpoint is the word in messages for what a group's clients connect to.
func Endpoint(addresses []string, nodePort uint16) string {
	if len(addresses) == 0 && nodePort != 0 {
		return "node port"
	}
	return "VIP"
}

package api

// ErrantRequest asks for the rows and statements of errant transactions, which the status leaves
// out.
type ErrantRequest struct {
	Group string `json:"group"`
}

// ErrantAnswer holds the contents of tables. It must not be logged or passed on.
type ErrantAnswer struct {
	// Errant is [DatabaseServer.Errant] with the first rows or statements of those transactions.
	Errant string `json:"extra,omitempty"`
	// Messages are the private messages of the server and its programs. Each follows the text that
	// the status shows in its place.
	Messages []string `json:"messages,omitempty"`
	// Removed has the time and the positions of the transactions that solevip has removed from this
	// server, oldest first.
	Removed []string `json:"removed,omitempty"`
}

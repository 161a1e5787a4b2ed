package api

import ()

// ErrantRequest asks for the rows and statements that the status leaves out.
type ErrantRequest struct {
	Group string `json:"group"`
}

// ErrantAnswer holds the contents of tables. It must not be logged or passed on.
type ErrantAnswer struct {
	// Errant is [DatabaseServer.Errant] with the first rows or statements of those transactions.
	Errant string `json:"extra,omitempty"`
	// Messages are those of the server and its programs, each after what the status says in its place.
	Messages []string `json:"messages,omitempty"`
}

package api

import ()

// ExtraRequest asks for the rows and statements that the status leaves out.
type ExtraRequest struct {
	Group string `json:"group"`
}

// ExtraAnswer holds the contents of tables. It must not be logged or passed on.
type ExtraAnswer struct {
	// Extra is [DatabaseServer.Extra] with the first rows or statements of those transactions.
	Extra string `json:"extra,omitempty"`
	// Messages are those of the server and its programs, each after what the status says in its place.
	Messages []string `json:"messages,omitempty"`
}

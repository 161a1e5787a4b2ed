package dbstate

// Finding is a part of a takeover that has failed in a rehearsal.
type Finding struct {
	Problem
	// Needs names something that came with the data, and that the server can't use: a table, a plugin
	// or a library. If the primary can't use it either, a takeover makes nothing worse. It is "" for
	// a step of the promotion.
	Needs string
}

package database

import "context"

// Content is one database of a server.
type Content struct {
	Name  string `json:"name"`
	Bytes uint64 `json:"bytes"` // as the server estimates it
}

// Inspector is a [Server] that shows what an operator should know before a setup. It changes nothing.
type Inspector interface {
	// Contents lists the databases by name, without the server's own.
	Contents(ctx context.Context) ([]Content, error)
	// Cautions lists what a setup can't mend, and what is lost under solevip.
	Cautions(ctx context.Context, p Plan) ([]Problem, error)
	// Received is how many bytes of a copy are on this machine's disk, while one is under way.
	Received() uint64
}

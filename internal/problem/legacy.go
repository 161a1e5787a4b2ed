package problem

// This is the only file that reads sentences: those that older nodes wrote into the ledger.

// These are a beat's notes on a database server that is up and tells no life. Nodes of ledger
// version 2 send no facts, and read these words, so the words must stay.
const (
	NoteExtra    = "it has transactions that the writer lacks"
	NoteDetached = "it was detached; solevip db init sets it up again"
)

// ServerAnswers reports whether an older node's note means that its database server is up.
func ServerAnswers(note string) bool { return note == NoteExtra || note == NoteDetached }

// ServerHasExtra reports whether an older node's note means that its server can't follow the writer.
func ServerHasExtra(note string) bool { return note == NoteExtra }

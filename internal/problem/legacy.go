package problem

import "strings"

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

// LegacyMove reads the reason of a release in a ledger of version 2: the node that a planned move
// was for, or "", and why the release was dirty, if it says so.
func LegacyMove(why string) (to, unclean string) {
	rest, planned := strings.CutPrefix(why, "it moves to ")
	if !planned {
		return "", ""
	}
	to, unclean, _ = strings.Cut(rest, "; ")
	return to, unclean
}

package datadir

import "os"

// RecoveryFile is how an operator asks for a recovery from the archive.
const RecoveryFile = "recovery.signal"

// The server ignores the contents of its signal files, so solevip marks them.
const (
	// OwnRecovery is in a [RecoveryFile] that solevip has written.
	OwnRecovery = "solevip: new timeline\n"
	// OperatorRecovery is in a [StandbyFile] that has replaced the operator's [RecoveryFile]. The
	// server removes that file when the recovery ends.
	OperatorRecovery = "solevip: recovery from a backup\n"
)

// RecoveryRequested reports whether an operator has created [RecoveryFile]. The server may leave
// that file behind, so it doesn't count if solevip has managed the data since.
func (d Dir) RecoveryRequested() bool {
	signal, err := os.Lstat(d.Path(RecoveryFile))
	if err != nil {
		return false
	}
	text, _ := d.Read(RecoveryFile)
	note, err := os.Lstat(d.Path(NoteFile))
	_, own := d.readNote()
	return string(text) != OwnRecovery && !(own && err == nil && note.ModTime().After(signal.ModTime()))
}

// Recovering reports whether an operator's recovery has begun, or restored files ask for one. A
// stray [RecoveryFile] among the present data counts only from the next start on.
func (d Dir) Recovering() bool {
	text, _ := d.Read(StandbyFile)
	_, own := d.readNote()
	_, unlabelled := os.Lstat(d.Path("backup_label"))
	return string(text) == OperatorRecovery || (!own || unlabelled == nil) && d.RecoveryRequested()
}

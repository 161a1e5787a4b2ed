package tablefiles

import "testing"

func TestABackupWithClosedFilesMaySkipNoTable(t *testing.T) {
	files, err := List(t.TempDir(), Spare-1)
	if err != nil {
		t.Fatal(err)
	}
	files.NoteOutput("[01] 2027-01-09 13:13:33 Streaming ./shop/errors.ibd")
	if err := files.CheckBackup(); err != nil {
		t.Fatal(err)
	}
	files.NoteOutput("[01] 2027-01-09 13:13:33 mariabackup: error: cannot open tablespace ./shop/orders.ibd")
	if files.CheckBackup() == nil {
		t.Error("a backup without a table was accepted")
	}
}

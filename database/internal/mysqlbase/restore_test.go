package mysqlbase

import "testing"

func TestOnlyLostAndFoundMayBeLeftOutOfABackup(t *testing.T) {
	for command, want := range map[string]bool{
		"--backup --databases-exclude=lost+found":                      false,
		"--databases-exclude lost+found --backup":                      false,
		"--backup --databases-exclude=lost+found shop":                 true,
		"--backup --databases-exclude=lost+found --tables-exclude=log": true,
		"--backup --databases-exclude=shop":                            true,
		"--backup":                                                     true, // the filter is in an option file
	} {
		if got := isPartial([]byte("tool_command = " + command + "\npartial = Y\n")); got != want {
			t.Errorf("%s: partial is %v", command, got)
		}
	}
}

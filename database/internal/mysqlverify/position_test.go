package mysqlverify

import "testing"

func TestAMarkHasOnlyWhatThePrimaryWroteItself(t *testing.T) {
	if got, want := ownDomains("0-2-9,5-1-3,10-2-4", "0", "1"), "0-2-9,5-1-3"; got != want {
		t.Errorf("MariaDB: got %q, want %q", got, want)
	}
	if got, want := ownCommits("ab:7#11,\ncd:3#12:4#13", "cd"), ",cd:3:4"; got != want {
		t.Errorf("MySQL: got %q, want %q", got, want)
	}
}

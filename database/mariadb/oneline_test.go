package mariadb

import "testing"

func TestNoValueOfTheServerAddsALineToItsOptionFile(t *testing.T) {
	for name, want := range map[string]bool{"relay-bin": true, "relay\n[client]\nplugin_dir = /var/lib/mysql": false} {
		f := facts{set: map[string]string{"relay_log": name}}
		if err := checkOneLine(wanted(Plan{}, f, settingsText{})); (err == nil) != want {
			t.Errorf("%q: %v", name, err)
		}
	}
}

package apply

import "testing"

func TestADifferenceShowsNoSecret(t *testing.T) {
	for line, want := range map[string]string{
		`+ {url: "https://me:pw@example.com/T0/abc?key=1"}`: `+ {url: "https://example.com/***"}`,
		`{user: app, Password: "a b", auth_token: abc}`:     `{user: app, Password: ***, auth_token: ***}`,
		`- password_file: /etc/solevip/db1.pass`:            `- password_file: /etc/solevip/db1.pass`,
	} {
		if got := hideSecrets(line); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

package serverlog

import "testing"

func TestAQuotedCommandIsHiddenInEveryLanguage(t *testing.T) {
	for message, want := range map[string]string{
		`command "run --key "hush" hush": not found`: `command "...": not found`,
		`command "run hush`:                          `command "..."`,
		`command »run "hush" hush«: nicht gefunden`:  `command "...": nicht gefunden`,
		`command « run hush » : introuvable`:         `command "..." : introuvable`,
		`command „run hush“: x`:                      `command "...": x`,
		`command »run hush`:                          `command "..."`,
		"command \xbbrun hush\xab: nicht gefunden":   `command "..."`,
	} {
		if got := hideQuoted(message); got != want {
			t.Errorf("%q becomes %q, want %q", message, got, want)
		}
	}
}

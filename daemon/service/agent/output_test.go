package agent

import (
	"strings"
	"testing"
	"unicode/utf8"
)

var reasons = map[string]string{
	"ocf-exit-reason:first\nocf-exit-reason:second\nocf-exit-reason:\nbye": "second",
	"Jan 02 03:04:05 ERROR: no disk\nusage: x\nJan 02 03:04:05 INFO: done": "no disk",
	"sh: x: not found\r\n\nJan 02 03:04:05 INFO: done":                     "sh: x: not found",
	"Jan 02 03:04:05 INFO: waiting":                                        "waiting",
	"\x1b[31mred\x1b[0m":                                                   "red",
}

func TestReason(t *testing.T) {
	for output, want := range reasons {
		if got := reason(output); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func FuzzReason(f *testing.F) {
	for output := range reasons {
		f.Add(output)
	}
	f.Fuzz(func(t *testing.T, output string) {
		if got := reason(output); len(got) > reasonLimit || !utf8.ValidString(got) || strings.ContainsAny(got, "\r\n\x1b") {
			t.Errorf("got %q", got)
		}
	})
}

func TestSecretsAreHiddenAndDevicesAreNot(t *testing.T) {
	said := answer{output: "/dev/sdb1: first, second, third one, fourth, -p fifth", secrets: secretsIn(map[string]string{
		"device": "/dev/sdb1", "db_passwd": "first", "options": "user=me,password=second,ro",
		"cmdline": "--api-token 'third one'", "url": "https://me:fourth@example.com/", "args": "-p fifth",
	})}
	if got, want := said.text(), "/dev/sdb1: ***, ***, ***, ***, ***"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

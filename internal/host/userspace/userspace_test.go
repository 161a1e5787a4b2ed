package userspace

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestARuleNamesItsFilesAndAppliesOnlyAtAStart(t *testing.T) {
	for pattern, want := range map[string]string{
		"/run/solevip/may-run/*/*":      "r! /run/solevip/may-run/*/*",
		"/run/a b%n\"\\[ü]/may-run/*/*": "r! /run/a*b*n*/may-run/*/*",
	} {
		dir := filepath.Join(t.TempDir(), "tmpfiles.d")
		for range 2 {
			if err := writeRule(dir, pattern); err != nil {
				t.Fatal(err)
			}
		}
		files, _ := filepath.Glob(dir + "/*.conf")
		if len(files) != 1 {
			t.Fatalf("%s: the rules are %v", pattern, files)
		}
		if text, _ := os.ReadFile(files[0]); !strings.HasSuffix(string(text), "\n"+want+"\n") {
			t.Errorf("%s: the rule is %q", pattern, text)
		}
	}
}

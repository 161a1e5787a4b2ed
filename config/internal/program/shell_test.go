package program

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/config/internal/report"
)

func TestBashSyntaxUnderAnotherShell(t *testing.T) {
	write := func(name, text string) string {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
		return file
	}
	const check = "killall -0 nginx &>/dev/null"
	sh, bash, link := write("sh", "\x00"), write("bash", "\x00"), filepath.Join(t.TempDir(), "sh")
	if err := os.Symlink(bash, link); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name, path string
		args       []string
		want       string
	}{
		{"sh -c", sh, []string{"-c", check}, `the command has "&>", which needs bash`},
		{"behind another program", write("timeout", "\x00"), []string{"2", sh, "-ec", check}, "needs bash"},
		{"a script for sh", write("hook", "#!"+sh+"\n\n"+check), nil, "line 3 of"},
		{"a script that sh is given", sh, []string{write("check", "#!/bin/bash\n"+check)}, "line 2 of"},
		{"a shell as a hook", bash, nil, "put the command into a script"},
		{"bash -c", bash, []string{"-c", check}, ""},
		{"a script for bash", write("hook", "#!/usr/bin/env bash\n"+check), nil, ""},
		{"sh is bash", link, []string{"-c", check}, ""},
		{"nothing needs bash", sh, []string{"-c", "killall -0 nginx >/dev/null 2>&1"}, ""},
	} {
		var rep report.Report
		NewInspector(&rep, Options{CanStart: func(string) error { return nil }}).Inspect(Invocation{Path: row.path, Args: row.args})
		got := rep.Entries(report.Warning)
		if row.want == "" && len(got) > 0 || row.want != "" && (len(got) != 1 || !strings.Contains(got[0].Err.Error(), row.want)) {
			t.Errorf("%s: got %v, want %q", row.name, got, row.want)
		}
	}
}

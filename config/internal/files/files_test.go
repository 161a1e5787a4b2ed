package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/internal/problem"
)

func write(t *testing.T, text string, mode fs.FileMode) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := errors.Join(os.WriteFile(file, []byte(text), mode), os.Chmod(file, mode)); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAnUnusableFileHasTheChosenSeverity(t *testing.T) {
	for file, want := range map[string]problem.Code{
		t.TempDir():                           problem.PathUnusable,
		filepath.Join(t.TempDir(), "missing"): problem.PathUnusable,
		write(t, "secret", 0o604):             problem.PathExposed,
	} {
		for _, severity := range []report.Severity{report.Error, report.Warning} {
			var rep report.Report
			NewReader(&rep, Options{Severity: severity}).Private("key", file)
			if got := rep.Entries(severity); len(got) != 1 || got[0].Code != want {
				t.Errorf("%s: got %v, want %s", file, got, want)
			}
		}
	}
}

func TestKeptContentsOverrideThePresentOnes(t *testing.T) {
	kept, fresh := write(t, "new", 0o600), write(t, "fresh", 0o600)
	t.Setenv("SOLEVIP_TEST_SECRET", "new")
	var read Contents
	r := NewReader(new(report.Report), Options{Read: &read, Kept: &Contents{
		Files: map[string][]byte{kept: []byte("old")}, Variables: map[string]string{"SOLEVIP_TEST_SECRET": "old"},
	}})
	variable, _ := r.Variable("a", "SOLEVIP_TEST_SECRET")
	if got := fmt.Sprintf("%s %s %s", variable, r.Public("b", kept), r.Public("c", fresh)); got != "old old fresh" {
		t.Errorf("got %q", got)
	}
	if len(read.Files) != 2 || len(read.Variables) != 1 {
		t.Errorf("recorded %d files and %d variables", len(read.Files), len(read.Variables))
	}
}

func TestAMalformedHeaderIsSkippedAndNotRepeated(t *testing.T) {
	var rep report.Report
	got := NewReader(&rep, Options{}).Headers("key", write(t, "# comment\nA: b:c\r\n\nhunter2\n", 0o600))
	if !slices.Equal(got, []Header{{"A", "b:c"}}) {
		t.Errorf("got %q", got)
	}
	if errs := fmt.Sprint(rep.Entries(report.Error)); !strings.Contains(errs, "line 4") || strings.Contains(errs, "hunter2") {
		t.Errorf("errors: %s", errs)
	}
}

func TestFileThatThisUserMayNotReadNeedsNoOtherPlace(t *testing.T) {
	denied := &fs.PathError{Op: "stat", Path: "/etc/solevip/db1.pass", Err: syscall.EACCES}
	if got := remedy(denied, "put the file there"); !strings.HasPrefix(got, "run this as root") {
		t.Error(got)
	}
	if got := remedy(fs.ErrNotExist, "put the file there"); got != "put the file there" {
		t.Error(got)
	}
}

package validate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/config/internal/report"
)

func TestRulesForTexts(t *testing.T) {
	path := func(rep *report.Report, at, text string) { AbsolutePath(rep, at, text) }
	placeholders := func(rep *report.Report, at, text string) { Placeholders(rep, at, text, "{node}") }
	names := func(rep *report.Report, at, text string) {
		Names(rep, at, strings.Fields(text), regexp.MustCompile(`^\w+$`), "")
	}
	for name, row := range map[string]struct {
		rule      func(*report.Report, string, string)
		good, bad []string
	}{
		"path":         {path, []string{"/a"}, []string{"a", "~/a"}},
		"user":         {User, []string{"a", "a:b"}, []string{":b", "a:", "a b", "a:b:c"}},
		"interface":    {Interface, []string{"fifteen-letters"}, []string{"sixteen--letters", "eth0:1"}},
		"address":      {AddrPort, []string{"[::1]:80"}, []string{"host:80", "192.0.2.1", "192.0.2.1:0"}},
		"mail":         {MailAddress, []string{"Ops <a@b>"}, []string{"ops"}},
		"pattern":      {Regexp, []string{"(a)"}, []string{"(a"}},
		"placeholders": {placeholders, []string{"/{node}"}, []string{"/{node}/{host}"}},
		"names":        {names, []string{"a B"}, []string{"a A", "a!"}},
	} {
		for _, text := range slices.Concat([]string{""}, row.good, row.bad) {
			var rep report.Report
			row.rule(&rep, "key", text)
			if refused := rep.HasError("key"); refused != slices.Contains(row.bad, text) {
				t.Errorf("%s %q: refused is %v", name, text, refused)
			}
		}
	}
}

func TestOnlyAWrittenListCanBeEmpty(t *testing.T) {
	var rep report.Report
	rep.Mark("empty", report.Position{})
	rep.Mark("full", report.Position{})
	NotEmpty(&rep, "omitted", []int{}, "")
	NotEmpty(&rep, "full", []int{1}, "")
	NotEmpty(&rep, "empty", []int{}, "")
	NotEmpty(&rep, "empty", []int{}, "")
	if got := rep.Entries(report.Error); len(got) != 1 || got[0].Key != "empty" {
		t.Errorf("got %v", got)
	}
}

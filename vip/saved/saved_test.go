package saved

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const (
	own = "table inet solevip_ports {\n\tchain input {\n\t\ttcp dport { 22, 7420 } accept comment \"} ours\"\n\t}\n}\n"
	// guard is shortened from a listing.
	guard = "table inet solevip_orders { # progname solevip\n\tflags owner\n\n" +
		"\tset guarded4 {\n\t\ttype ipv4_addr\n\t\telements = { 10.0.0.100 }\n\t}\n\n" +
		"\tchain input {\n\t\tip daddr @guarded4 drop\n\t}\n}\n" +
		"table arp solevip_orders {\n\tchain output {\n\t\tarp saddr ip @guarded4 drop\n\t}\n}\n" +
		"table ip solevip_orders {\n\tflags owner\n\n\tchain copysyn {\n\t}\n}\n" +
		"table ip6 solevip_orders {\n\tflags owner\n\n\tchain copysyn {\n\t}\n}\n"
)

func removeGuard(text string, files map[string]string) string {
	root := fstest.MapFS{}
	for name, content := range files {
		root[name] = &fstest.MapFile{Data: []byte(content)}
	}
	return Ruleset{Root: root, IncludePath: []string{"/etc/rules", "/etc"}}.RemoveGuard(text)
}

func TestRemoveGuard(t *testing.T) {
	type files = map[string]string
	for _, tt := range []struct {
		name, text string
		files      files
		want       string // but for white space
	}{
		{"as nft listed it", own + guard + own, nil, own + own},
		{"indented by hand", strings.ReplaceAll(guard, "\n}", "\n\t}") + own, nil, own},
		{"with a brace in a comment", strings.ReplaceAll(guard, "drop\n", "drop # }\n") + own, nil, own},
		{"of a server that starts", "table inet listen_solevip_my-db.1 {\n\tchain input {\n\t}\n}\n" + own, nil, own},
		{"of two clusters", guard + own + strings.ReplaceAll(guard, "orders", "web_1a"), nil, own},
		{
			"in Red Hat's reload", `flush ruleset; include "/etc/sysconfig/nftables.conf";`,
			files{"etc/sysconfig/nftables.conf": `include "/etc/all.nft"`, "etc/all.nft": own + guard},
			"flush ruleset; " + own + ";",
		},
		{
			"in one of several files", `include "d/*"`,
			files{"etc/d/a": "first # no line break", "etc/d/b": guard + "second", "etc/d/.b": "x", "etc/d/c/d": "x"},
			"first # no line break\nsecond",
		},
		{
			"in the first directory of the path", `include "a"` + "\n" + `include "b"`,
			files{"etc/rules/a": guard + "first", "etc/a": "other", "etc/b": own},
			"first " + `include "b"`,
		},
		{"in files that include each other", `include "a"`, files{"etc/a": guard + `include "a"`}, `include "a"`},
	} {
		got := removeGuard(tt.text, tt.files)
		if !slices.Equal(strings.Fields(got), strings.Fields(tt.want)) {
			t.Errorf("%s: got:\n%s\nwant:\n%s", tt.name, got, tt.want)
		}
	}
}

func TestOtherRulesetsStayAsTheyAre(t *testing.T) {
	for name, text := range map[string]string{
		"the user's table has a name like the guard's": own,
		"the include statement is a comment":           `# include "/etc/old.nft"`,
		"the included file has no guard":               `include "own.nft"`,
		"the included file is missing":                 `include "/etc/missing"`,
		"the guard's table has no end":                 guard[:strings.Index(guard, "\tchain")] + own,
	} {
		if got := removeGuard(text, map[string]string{"etc/old.nft": guard, "etc/own.nft": own}); got != text {
			t.Errorf("%s: got:\n%s", name, got)
		}
	}
}

func FuzzRemoveGuardKeepsLinesAndOtherText(f *testing.F) {
	f.Add(own + guard + own)
	f.Add("}" + guard + "\"")
	f.Fuzz(func(t *testing.T, text string) {
		got := removeGuard(text, nil)
		if strings.Count(got, "\n") != strings.Count(text, "\n") || got != text && !guardMark.MatchString(text) {
			t.Errorf("%q became %q", text, got)
		}
	})
}

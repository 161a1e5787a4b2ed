package config

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
)

// in16 is a text as editors save it in UTF-16.
func in16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestATextMeansTheSameHoweverItWasSaved(t *testing.T) {
	for name, saved := range map[string]func(string) string{
		"with a byte-order mark": func(s string) string { return "\ufeff" + s },
		"in UTF-16":              func(s string) string { return in16(binary.LittleEndian, s) },
		"in big-endian UTF-16":   func(s string) string { return in16(binary.BigEndian, s) },
		"on Windows":             func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
	} {
		t.Run(name, func(t *testing.T) {
			dir, text := machine(t)
			put(t, dir, "db2.pass", saved("hunter2\n"), 0o600)
			put(t, dir, "pdu.headers", saved("# the PDU's\nAuthorization: Bearer hunter3\n"), 0o600)
			c, err := load(t, dir, saved(text), Options{Files: NeedFiles})
			if err != nil || len(c.Warnings) > 0 {
				t.Fatalf("%v, %v", err, c.Warnings)
			}
			got := []string{c.Cluster.Name, c.Fencing[1].Levels[0][0].IPMI.Password.Reveal(), c.Fencing[0].Levels[1][0].Webhook.Headers[0].Name, c.Fencing[0].Levels[1][0].Webhook.Headers[0].Value.Reveal()}
			if diff := cmp.Diff([]string{"orders", "hunter2", "Authorization", "Bearer hunter3"}, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestWhatNobodySeesInATextIsNamed(t *testing.T) {
	const vrrp = "cluster: {nodes: {a: {}}}\ngroups:\n  web:\n    protection: vrrp\n    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.9/24]}]\n"
	for _, row := range []struct{ name, from, to, want string }{
		{"a no-break space after a colon", "    protection: vrrp", "    protection:\u00a0vrrp", ":4:16: not YAML: .*; a no-break space stands here"},
		{"one before a key", "    protection", "   \u00a0protection", ":4:4: not YAML: .*; a no-break space stands here"},
		{"one after a word", "vrrp", "vrrp\u00a0", "protection: \"vrrp\\u00a0\" is not known here"},
		{"one in a name", "eth0", "eth\u200b0", "interface: has an invisible character (U+200B) in it"},
		{"a quote from a chat", "eth0", "“eth0”", "interface: begins with a typographic quote"},
	} {
		t.Run(row.name, func(t *testing.T) {
			c, err := Parse("f", []byte(strings.Replace(vrrp, row.from, row.to, 1)), Options{})
			got := strings.Join(said(c, err), "\n")
			for _, part := range strings.Split(row.want, ".*") {
				if !strings.Contains(got, part) {
					t.Errorf("no %q in:\n%s", part, got)
				}
			}
		})
	}
}

func TestABlankAtTheEndOfAPasswordIsDoubted(t *testing.T) {
	dir, text := machine(t)
	for saved, want := range map[string]string{
		"hunter2 \n":          "the password begins or ends with a blank; remove it, unless it is meant",
		"hunter\u00a02\n":     "the password has a no-break space in it; retype it, unless that is intended",
		"“hunter2”\n":         "the password stands in quotes, which are part of it; remove them, unless they are meant",
		"hunter2 is a word\n": "",
	} {
		put(t, dir, "db2.pass", saved, 0o600)
		c, err := load(t, dir, text, Options{Files: NeedFiles})
		if got := strings.Join(said(c, err), "\n"); !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", saved, got, want)
		}
	}
}

func TestTheFirstMistakeNamesWhatWasPasted(t *testing.T) {
	const vrrp = "cluster: {nodes: {a: {}}}\ngroups:\n  web:\n    protection: vrrp\n    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.9/24]}]\n"
	with := func(from, to string) string { return strings.Replace(vrrp, from, to, 1) }
	for _, row := range []struct{ name, text, want string }{
		{"a fence around it", "```yaml\n" + vrrp + "```\n", ":1:1: a Markdown code fence (```)"},
		{"an answer around the fence", "Here is your file:\n\n```yaml\n" + vrrp + "```\nGood luck!\n", ":3:1: a Markdown code fence"},
		{"only its end", vrrp + "```\n", ":6:1: a Markdown code fence"},
		{"a fence of tildes", "~~~ yaml\n" + vrrp + "~~~\n", ":1:1: a Markdown code fence (~~~)"},
		{"a zero-width space in a required key", with("vrid", "vr\u200bid"), "instances[0].vrid: the key has an invisible character (U+200B) in it"},
		{"in the first key", "\u200b" + vrrp, ":1:1: cluster: the key has an invisible character (U+200B)"},
		{"in a name", with("web", "web\u200b"), ":3:3: groups.web: the key has an invisible character (U+200B)"},
		{"before the indentation", with("    instances", "\u200b    instances"), ":5:1: an invisible character (U+200B) stands here"},
		{"after a colon", with("protection:", "protection:\u200b"), ":4:16: an invisible character (U+200B) stands here"},
		{"a no-break space after a key", with("vrid", "vrid\u00a0"), "vrid: the key has a no-break space in it"},
	} {
		c, err := Parse("f", []byte(row.text), Options{})
		all := append(said(c, err), "")
		if !strings.Contains(all[0], row.want) {
			t.Errorf("%s: no %q in the first of:\n%s", row.name, row.want, strings.Join(all, "\n"))
		}
	}
}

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

func TestABlankAtTheEndOfAPasswordIsDoubted(t *testing.T) {
	dir, text := machine(t)
	for saved, want := range map[string]string{
		"hunter2 \n":          "the password begins or ends with a blank; remove it, unless it is meant",
		"hunter2 is a word\n": "",
	} {
		put(t, dir, "db2.pass", saved, 0o600)
		c, err := load(t, dir, text, Options{Files: NeedFiles})
		if got := strings.Join(said(c, err), "\n"); !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", saved, got, want)
		}
	}
}

func TestAPasswordKeepsItsBytesOrIsRefused(t *testing.T) {
	dir, text := machine(t)
	for _, password := range []string{"h\xe4nter2", "hunter\u00a02", "“hunter2”"} {
		put(t, dir, "db2.pass", "\ufeff"+password+"\r\n", 0o600)
		c, err := load(t, dir, text, Options{Files: NeedFiles})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Fencing[1].Levels[0][0].IPMI.Password.Reveal(); got != password {
			t.Errorf("got %q, want %q", got, password)
		}
	}
	put(t, dir, "db2.pass", in16(binary.LittleEndian, "hunter2")+"\n", 0o600)
	_, err := load(t, dir, text, Options{Files: NeedFiles})
	if err == nil || !strings.Contains(err.Error(), "damaged UTF-16") {
		t.Errorf("a damaged file: %v", err)
	}
}

func TestABadlyPastedOrSavedFileIsRefused(t *testing.T) {
	const vrrp = "cluster: {nodes: {a: {}}}\ngroups:\n  web:\n    protection: vrrp\n" +
		"    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.9/24]}]\n"
	with := func(from, to string) string { return strings.Replace(vrrp, from, to, 1) }
	for _, row := range []struct{ name, text, want string }{
		{"a code fence around it", "```yaml\n" + vrrp + "```\n", "not YAML"},
		{"a zero-width space in a key", with("vrid", "vr\u200bid"), `"vr\u200bid", which is not a name`},
		{"one in the first key", "\u200b" + vrrp, `"\u200bcluster", which is not a name`},
		{"one in a name", with("web", "web\u200b"), ":3:"},
		{"one before the indentation", with("    instances", "\u200b    instances"), ":5:1:"},
		{"one after a colon", with("protection:", "protection:\u200b"), "not YAML"},
		{"a no-break space after a colon", with("protection: ", "protection:\u00a0"), "not YAML"},
		{"one after a word", with("vrrp", "vrrp\u00a0"), `"vrrp\u00a0" is not known here`},
		{"UTF-16 that is cut off", in16(binary.BigEndian, vrrp) + "\x00", "not UTF-8 text"},
		{"UTF-16 without a mark", in16(binary.LittleEndian, vrrp)[2:], "not UTF-8 text"},
	} {
		if _, err := Parse("f", []byte(row.text), Options{}); err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: no %q in: %v", row.name, row.want, err)
		}
	}
}

// Package validate has the rules for single values that several sections of the configuration
// share: paths, users, interface names, addresses and patterns.
//
// Each rule reports an error at the path that it is given. An empty text passes, because it is
// either optional or already reported. The package knows no section and looks at nothing on the
// node.
package validate

import (
	"cmp"
	"fmt"
	"net/mail"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
)

// NotEmpty refuses a list that is written without items, unless it has another error.
func NotEmpty[T any](rep *report.Report, path string, list []T, hint string) {
	if rep.Has(path) && len(list) == 0 && !rep.HasError(path) {
		rep.Error(path, "is empty", hint)
	}
}

// Names requires the names of a section's entries to match a pattern, and to differ in more than
// case.
func Names(rep *report.Report, section string, names []string, allowed *regexp.Regexp, hint string) {
	folded := map[string]string{}
	for _, n := range names {
		p := report.Join(section, n)
		if !allowed.MatchString(n) {
			rep.Error(p, fmt.Sprintf("%q is not a name", n), hint)
		}
		if same, ok := folded[strings.ToLower(n)]; ok {
			rep.Error(p, fmt.Sprintf("differs from %s only in upper and lower case", same), "choose another name")
		}
		folded[strings.ToLower(n)] = n
	}
}

// AbsolutePath refuses a relative path, and returns false for it. The message does not repeat the
// value, which may be a secret that was written in place of its file.
func AbsolutePath(rep *report.Report, path, file string) bool {
	if file == "" || filepath.IsAbs(file) {
		return true
	}
	rep.Error(path, "is not an absolute path", "begin it with /: the daemon's working directory is not yours")
	return false
}

// User requires the form "user" or "user:group". It does not look the user up.
func User(rep *report.Report, path, user string) {
	name, group, grouped := strings.Cut(user, ":")
	if user != "" && (name == "" || grouped && group == "" || strings.ContainsAny(user, " /") || strings.Contains(group, ":")) {
		rep.Error(path, fmt.Sprintf("%q is not a user", user), "write user or user:group")
	}
}

// Interface refuses an interface name that is too long or has a forbidden character.
func Interface(rep *report.Report, path, name string) {
	if len(name) > 15 || strings.ContainsAny(name, "/: ") {
		rep.Error(path, fmt.Sprintf("%q is not the name of an interface", name), "see ip link")
	}
}

// IsInterfaceName applies the kernel's rule, dev_valid_name: at most 15 bytes, without a slash, a
// colon or a space. Unlike [Interface] it also refuses "." and "..".
func IsInterfaceName(s string) bool {
	return len(s) <= 15 && !strings.ContainsAny(s, "/: ") && s != "." && s != ".."
}

// AddrPort requires an IP address with a port.
func AddrPort(rep *report.Report, path, text string) {
	if text == "" {
		return
	}
	if at, err := netip.ParseAddrPort(text); err != nil || at.Port() == 0 {
		rep.Error(path, fmt.Sprintf("%q is not an IP address with a port", text), `write "127.0.0.1:3306", or "[::1]:3306": a name needs DNS, which may be down when it matters`)
	}
}

// Network refuses a prefix that has host bits.
func Network(rep *report.Report, path string, p netip.Prefix) {
	if p.IsValid() && p != p.Masked() {
		rep.Error(path, fmt.Sprintf("%v is a host in a network", p), fmt.Sprintf("write %v for the network, or %v for the host", p.Masked(), netip.PrefixFrom(p.Addr(), p.Addr().BitLen())))
	}
}

// MailAddress requires a mail address, with or without a display name.
func MailAddress(rep *report.Report, path, text string) {
	if text == "" {
		return
	}
	if _, err := mail.ParseAddress(text); err != nil {
		rep.Error(path, fmt.Sprintf("%q is not a mail address", text), "write ops@example.net, or Operators <ops@example.net>")
	}
}

// WholeSeconds refuses fractions in a duration that the kernel takes in seconds.
func WholeSeconds(rep *report.Report, path string, t time.Duration) {
	if t%time.Second != 0 {
		rep.Error(path, "the kernel takes whole seconds", fmt.Sprintf("write %v", t.Round(time.Second)))
	}
}

// Regexp requires a regular expression.
func Regexp(rep *report.Report, path, pattern string) {
	if _, err := regexp.Compile(pattern); err != nil {
		rep.Error(path, "is not a regular expression", "see https://golang.org/s/re2syntax")
	}
}

var placeholder = regexp.MustCompile(`\{[^{}]*\}`)

// Placeholders refuses each {word} in a text that is not among the known ones.
func Placeholders(rep *report.Report, path, text string, known ...string) {
	for _, p := range placeholder.FindAllString(text, -1) {
		if !slices.Contains(known, p) {
			rep.Error(path, p+" is not filled in here", "known here: "+cmp.Or(strings.Join(known, ", "), "none"))
		}
	}
}

// FillPlaceholders replaces each {word} in a text with a sample, so that the rest can be validated.
func FillPlaceholders(text, sample string) string { return placeholder.ReplaceAllString(text, sample) }

// BroadcastOf returns the broadcast address of an IPv4 network.
func BroadcastOf(p netip.Prefix) netip.Addr {
	b := p.Addr().As4()
	for i := p.Bits(); i < 32; i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	return netip.AddrFrom4(b)
}

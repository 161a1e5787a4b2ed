// Package hba makes solevip's lines of pg_hba.conf. It works on texts, and reads no file.
//
// The first line that fits a connection counts. So solevip's lines precede every line that could let
// the account in from elsewhere, or keep a member out. They repeat what those lines demand of TLS.
package hba

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Account is the user as which members log in.
const Account = "solevip_replica"

const (
	begin = "# Written by solevip, which overwrites changes: only members may log in as " + Account + "\n"
	end   = "# End of solevip's lines\n"
)

// Open are the lines that let the account in from everywhere, as earlier releases wrote them.
const Open = "# Written by solevip db init\nhost replication " + Account + " all scram-sha-256\nhost postgres " + Account + " all scram-sha-256\n"

var (
	anyEnding = strings.NewReplacer("\n", `\r?\n`)
	open      = regexp.MustCompile(anyEnding.Replace(regexp.QuoteMeta(Open)))
	own       = regexp.MustCompile(`(?s)` + anyEnding.Replace(regexp.QuoteMeta(begin)+".*?"+regexp.QuoteMeta(end)))
	// harmless lines can't let the account in over TCP, and can't keep out a member that uses TLS.
	harmless = regexp.MustCompile(`^\s*(#|$|local\s|hostnossl\s[^#]*\sreject\s*(#|$))`)
)

// Rule is a row of pg_hba_file_rules.
type Rule struct {
	Line                           int
	Type, Address, Netmask, Method string
	Databases, Users, Options      []string
}

// fits leaves out the type. A host name or samenet is taken to fit.
func (r Rule) fits(database string, at netip.Addr) bool {
	// For the server "all" doesn't mean replication. An operator who demands TLS of all does mean it.
	if r.Type == "local" || !slices.Contains(r.Databases, database) && !slices.Contains(r.Databases, "all") ||
		!slices.Contains(r.Users, Account) && !slices.Contains(r.Users, "all") {
		return false
	}
	address, err1 := netip.ParseAddr(r.Address)
	mask, err2 := netip.ParseAddr(r.Netmask)
	if err1 != nil || err2 != nil {
		return true
	}
	bits, _ := net.IPMask(mask.AsSlice()).Size()
	return netip.PrefixFrom(address, bits).Contains(at)
}

// certificate is how a rule that asks for a client's certificate is repeated, or "".
func (r Rule) certificate() string {
	keep := func(prefixes ...string) (out string) {
		for _, o := range r.Options {
			if name, value, _ := strings.Cut(o, "="); slices.Contains(prefixes, name) {
				out += fmt.Sprintf(` %s="%s"`, name, value)
			}
		}
		return strings.ReplaceAll(out, `clientcert="true"`, `clientcert="verify-ca"`) // as 13 shows it
	}
	if r.Method == "cert" {
		return "cert" + keep("map", "clientname")
	}
	if options := keep("clientcert"); options != "" {
		return "scram-sha-256" + options + keep("clientname")
	}
	return ""
}

// Lines are solevip's for the members' addresses. With tls they demand it in any case. Asks is the
// number of an operator's line that asks a member for a certificate, or 0.
func Lines(members []netip.Addr, tls bool, operators []Rule) (text string, asks int) {
	text = begin
	for _, at := range members {
		kind, method := "host", "scram-sha-256"
		if tls || slices.ContainsFunc(operators, func(r Rule) bool {
			return r.Type == "hostnossl" && r.Method == "reject" && (r.fits("replication", at) || r.fits("postgres", at))
		}) {
			kind = "hostssl"
		}
		for _, database := range []string{"postgres", "replication"} {
			i := slices.IndexFunc(operators, func(r Rule) bool { return (r.Type == "host" || r.Type == "hostssl") && r.fits(database, at) })
			if i >= 0 && kind == "hostssl" && operators[i].certificate() != "" {
				method, asks = operators[i].certificate(), operators[i].Line
			}
		}
		text += fmt.Sprintf("%s replication,postgres %s %s %s\n", kind, Account, netip.PrefixFrom(at, at.BitLen()), method)
	}
	return text + "host replication,all " + Account + " all reject\n" + end, asks
}

// IsOpen reports whether a file has the lines of an earlier release.
func IsOpen(file string) bool { return open.MatchString(file) }

// HasMembers reports whether a file has the lines that admit members only.
func HasMembers(file string) bool { return own.MatchString(file) }

// HasLines reports whether a file has solevip's lines, of any release.
func HasLines(file string) bool { return IsOpen(file) || HasMembers(file) }

// IsOwn reports whether a line of a file, counted from 1, is one of solevip's.
func IsOwn(file string, line int) bool {
	return slices.ContainsFunc(append(own.FindAllStringIndex(file, -1), open.FindAllStringIndex(file, -1)...), func(at []int) bool {
		return line > strings.Count(file[:at[0]], "\n") && line <= strings.Count(file[:at[1]], "\n")
	})
}

// With is a file with lines in the place of solevip's former ones. They go before the first line
// that matters to the account, unless that is above them and names the account.
func With(file, lines string) string {
	const mark = "\x00\n"
	file = open.ReplaceAllLiteralString(own.ReplaceAllLiteralString(file, mark), "")
	stays := strings.Contains(file, mark)
	var before string
	for line := range strings.Lines(file) {
		text := strings.TrimRight(line, "\r\n")
		deliberate := stays && strings.Contains(text, Account)
		if line == mark || text == line || strings.HasSuffix(text, `\`) || !harmless.MatchString(text) && !deliberate {
			break
		}
		before += line
	}
	return before + lines + strings.ReplaceAll(file[len(before):], mark, "")
}

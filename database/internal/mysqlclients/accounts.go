package mysqlclients

import (
	"cmp"
	"context"
	"encoding/binary"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// account is a row of the server's table of accounts.
type account struct {
	user, host string // an empty user matches every client's
	plugins    []string
	secret     string // a digest of the stored password hash
	sslType    string // "", ANY, X509 or SPECIFIED
	isLocked   bool
	isExpired  bool
	hasRole    bool // one that is active after a login
}

func (a account) String() string { return "'" + a.user + "'@'" + a.host + "'" }

func (a account) rankUser() int {
	if a.user == "" {
		return 1
	}
	return 0
}

var pluginName = regexp.MustCompile(`\w+`)

// readAccounts returns the accounts in the order in which the server tries them.
func readAccounts(ctx context.Context, c Conn, d Dialect) ([]account, error) {
	rows, err := c.Rows(ctx, d.accountsQuery)
	accounts := make([]account, len(rows))
	for i, r := range rows {
		accounts[i] = account{
			user: r["user"], host: r["host"], secret: r["secret"], sslType: r["ssl_type"],
			plugins:  pluginName.FindAllString(strings.ToLower(r["plugins"]), -1),
			isLocked: r["locked"] == "1", isExpired: r["expired"] == "1", hasRole: r["has_role"] == "1",
		}
	}
	slices.SortFunc(accounts, func(a, b account) int {
		return cmp.Or(slices.Compare(d.rank(a), d.rank(b)), cmp.Compare(b.host, a.host), cmp.Compare(a.user, b.user))
	})
	return accounts, err
}

// chooseAccount returns the only account whose password the server would check, or nil. The name is that
// of the address, or "".
func (s *server) chooseAccount(user string, addr netip.Addr, name string) *account {
	for i, a := range s.accounts {
		if (a.user == user || a.user == "") && s.dialect.matchesHost(a.host, addr, name) {
			return &s.accounts[i]
		}
	}
	return nil
}

func (d Dialect) matchesHost(host string, addr netip.Addr, name string) bool {
	text := addr.Unmap().WithZone("").String()
	if network, mask, isNetwork := d.parseNetwork(host); isNetwork {
		ip, isIPv4 := parseIPv4(text)
		return isIPv4 && ip&mask == network
	}
	return host == "" || matchesPattern(host, text) || name != "" && matchesPattern(host, name)
}

// parseNetwork reads ADDRESS/NETMASK and ADDRESS/BITS. Both servers know these for IPv4 only.
func (d Dialect) parseNetwork(host string) (network, mask uint32, ok bool) {
	address, after, isMasked := strings.Cut(host, "/")
	if !isMasked {
		return 0, 0, false
	}
	network, ok = parseIPv4(address)
	if bits, err := strconv.ParseUint(after, 10, 8); err == nil && bits <= 32 && d.hasCIDR {
		return network, ^uint32(0) << (32 - bits), ok
	}
	mask, _ = parseIPv4(after)
	return network, mask, ok && mask != 0
}

func parseIPv4(text string) (uint32, bool) {
	addr, err := netip.ParseAddr(text)
	if err != nil || !addr.Is4() {
		return 0, false
	}
	return binary.BigEndian.Uint32(addr.AsSlice()), true
}

// needsName reports whether an account matches other clients once their addresses have names. The
// server knows localhost without a lookup.
func (a account) needsName() bool {
	return a.host != "localhost" && !strings.Contains(a.host, ":") && strings.Trim(a.host, "0123456789./%_") != ""
}

// matchesPattern is SQL's LIKE, and ignores case.
func matchesPattern(pattern, text string) bool {
	pattern, text = strings.ToLower(pattern), strings.ToLower(text)
	// After a mismatch, the last % takes one more byte.
	resumeP, resumeT := -1, 0
	for p, t := 0, 0; t < len(text) || p < len(pattern); {
		isEscape := p+1 < len(pattern) && pattern[p] == '\\'
		switch hasBoth := p < len(pattern) && t < len(text); {
		case p < len(pattern) && pattern[p] == '%':
			p++
			resumeP, resumeT = p, t
		case hasBoth && isEscape && pattern[p+1] == text[t]:
			p, t = p+2, t+1
		case hasBoth && !isEscape && (pattern[p] == '_' || pattern[p] == text[t]):
			p, t = p+1, t+1
		case resumeP >= 0 && resumeT < len(text):
			resumeT++
			p, t = resumeP, resumeT
		default:
			return false
		}
	}
	return true
}

package keepalived

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// block reads the settings of a virtual server, a real server or a checker. Asking for a keyword
// reports it as mapped, and close reports those that nobody asked for.
type block struct {
	r      *router
	head   statement
	parent *block // has the defaults of what is inherited
	asked  map[string]bool
}

const lvsKey = "virtual_servers.NAME"

// inherited are the keywords that an outer block may set for the inner ones.
var inherited = map[string]bool{
	"alpha": true, "connect_timeout": true, "delay_before_retry": true, "delay_loop": true, "retry": true, "warmup": true, "virtualhost": true,
}

// lvsNotes say what becomes of the keywords that have no key.
var lvsNotes = map[string]Note{
	"persistence_engine": {Fate: Dropped, Text: "persistence goes by the client's address, not by the SIP call"},
	"BFD_CHECK":          {Fate: Dropped, Text: "solevip has no BFD; give the real server another check, such as ping"},
	"bind_port":          {Fate: Dropped, Text: "the kernel chooses the source port of a check"},
	"snmp_name":          {Fate: Dropped, Text: noSNMP},
	"nat_mask":           {Fate: Dropped, Text: "keepalived ignores it, too"},
	"dynamic":            {Fate: Dropped, Text: "keepalived ignores it, too"},
	"nb_get_retry":       {Fate: Dropped, Text: "keepalived knows it in HTTP_GET and SSL_GET only, and ignores it here; its word for all checks is retry"},
	"hashed":             {Fate: Mapped, Text: "the kernel always does this"},
	"smtp_alert":         {Fate: Changed, Text: lvsAlarms},
	"log_all_failures":   {Fate: Changed, Text: lvsFailures},
	"http_protocol":      {Fate: Changed, Text: "requests are HTTP/1.1 with Connection: close"},
	"fast_recovery":      {Fate: Mapped, Text: sameGuard},
	"tls_compliant":      {Fate: Mapped, Text: sameGuard},
	"regex_stack":        {Fate: Mapped, Text: "regular expressions need no stack here"},
	"regex_min_offset":   {Fate: Dropped, Text: "the first MiB of the page is searched"},
	"regex_max_offset":   {Fate: Dropped, Text: "the first MiB of the page is searched"},
}

const (
	lvsAlarms   = "a failed real server and a lost quorum are alarm events: add an entry with events: [alarm] under notify"
	lvsFailures = "changes are logged, and solevip status shows the last failure of each check"
)

func (r *router) open(s statement, parent *block) *block {
	return &block{r: r, head: s, parent: parent, asked: map[string]bool{}}
}

// all returns the statements with one of some keywords, which are separated by spaces.
func (b *block) all(keywords string) (found []statement) {
	for _, s := range b.head.body {
		for k := range strings.FieldsSeq(keywords) {
			if s.keyword() == k {
				b.asked[k], found = true, append(found, s)
			}
		}
	}
	return found
}

func (b *block) close() {
	for _, s := range b.head.body {
		switch n, known := lvsNotes[s.keyword()]; {
		case b.asked[s.keyword()]:
		case known:
			b.r.note(s, n.Fate, n.Text)
		case inherited[s.keyword()]:
			b.r.note(s, Dropped, "no check uses it")
		default:
			b.r.note(s, Unknown, unknownText)
		}
	}
}

// setting returns the last valid value of a keyword, else the inherited one, else the default.
func setting[T any](b *block, keywords, key string, value T, parse func(statement) (T, bool)) T {
	if first, _, _ := strings.Cut(keywords, " "); b.parent != nil && inherited[first] {
		value = setting(b.parent, first, key, value, parse)
	}
	for _, s := range b.all(keywords) {
		if v, ok := parse(s); ok {
			value = v
			b.r.note(s, Mapped, lvsKey+"."+key)
		} else {
			text := fmt.Sprintf("%q is not a value that %s takes", strings.Join(s.words[1:], " "), key)
			b.r.adviseSeconds(s, timerOf(s), Note{Fate: Dropped, Text: text})
		}
	}
	return value
}

func (b *block) flag(keywords, key string, otherwise bool) bool {
	return setting(b, keywords, key, otherwise, func(s statement) (bool, bool) { return truth(s.word(0)), true })
}

func (b *block) number(keywords, key string, otherwise, least, most int64) int64 {
	return setting(b, keywords, key, otherwise, func(s statement) (int64, bool) { return between(s.word(0), least, most) })
}

func (b *block) count(keywords, key string, otherwise int64) int64 {
	return b.number(keywords, key, otherwise, 0, math.MaxInt32)
}

func (b *block) timer(keyword, key string, otherwise, least time.Duration) time.Duration {
	if b.parent != nil && inherited[keyword] {
		otherwise = b.parent.timer(keyword, key, otherwise, least)
	}
	for _, s := range b.all(keyword) {
		if t, ok := b.r.seconds(s, ""); ok {
			otherwise = min(max(t.Round(time.Millisecond), least), day)
			b.r.note(s, Mapped, lvsKey+"."+key)
		}
	}
	return otherwise
}

func (b *block) text(keywords, key string) string {
	return setting(b, keywords, key, "", func(s statement) (string, bool) { return s.word(0), s.word(0) != "" && clean(s.word(0)) == s.word(0) })
}

// oneOf takes one of some words, in any case.
func (b *block) oneOf(keywords, key, otherwise, words string) string {
	return setting(b, keywords, key, otherwise, func(s statement) (string, bool) {
		for w := range strings.FieldsSeq(words) {
			if strings.EqualFold(w, s.word(0)) {
				return w, true
			}
		}
		return "", false
	})
}

func (b *block) host(keywords, key string) string {
	return setting(b, keywords, key, "", func(s statement) (string, bool) {
		a, ok := endpoint(s.word(0), "")
		return a.Addr().String(), ok
	})
}

// program reads a command line that a user may follow. The keys in more are added to its own.
func (b *block) program(keyword, key, user string, more ...string) (p pairs) {
	for _, s := range b.all(keyword) {
		c := commandOf(s)
		path, args, why := c.program()
		if why != "" {
			b.r.note(s, Dropped, why)
			b.r.reportCommand(s, "", "", nil)
			continue
		}
		if len(c.user) > 0 && takesUser(s) {
			user = b.r.user(statement{at: s.at, words: append([]string{keyword}, c.user...)}, lvsKey+"."+key)
		}
		var others pairs
		others.text("user", user)
		others = append(others, more...)
		if !b.r.reportCommand(s, "", lvsKey+"."+key, others) {
			b.r.note(s, Mapped, lvsKey+"."+key)
		}
		p = append(programKeys(path, args), others...)
	}
	return p
}

func between(text string, least, most int64) (int64, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n >= least && n <= most
}

// endpoint reads a host's address, and a port that may be missing.
func endpoint(host, port string) (netip.AddrPort, bool) {
	a, valid := hostAddress(host)
	n, ok := between(port, 0, math.MaxUint16)
	return netip.AddrPortFrom(a, uint16(n)), valid && (ok || port == "") && !a.IsMulticast()
}

func endpointYAML(a netip.AddrPort) string {
	if a.Port() == 0 {
		return ip(a.Addr())
	}
	return strconv.Quote(a.String())
}

// pairs are the keys of a YAML mapping with their values.
type pairs []string

// add leaves out a value that is zero, false or empty.
func (p *pairs) add(key string, value any) {
	switch text := fmt.Sprint(value); text {
	case "", "0", "0s", "false", "{}", "[]":
	default:
		*p = append(*p, key+": "+text)
	}
}

func (p *pairs) text(key, value string) {
	if value != "" {
		p.add(key, quote(value))
	}
}

func (p pairs) String() string { return "{" + strings.Join(p, ", ") + "}" }

func listYAML(items []string) string { return "[" + strings.Join(items, ", ") + "]" }

package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// checker is a kind of keepalived's health checkers, with its defaults.
type checker struct {
	probes   func(*block) []string // each becomes a check
	connects bool
	retries  int64
	pause    time.Duration // before a retry; 0: delay_loop
}

var checkers = map[string]checker{
	"TCP_CHECK":  {func(*block) []string { return []string{"tcp: {}"} }, true, 1, time.Second},
	"PING_CHECK": {func(*block) []string { return []string{"ping: {}"} }, false, 1, time.Second},
	"HTTP_GET":   {httpProbes, true, 1, 3 * time.Second},
	"SSL_GET":    {httpProbes, true, 1, 3 * time.Second},
	"SMTP_CHECK": {smtpProbes, true, 1, time.Second},
	"DNS_CHECK":  {dnsProbes, true, 3, 0},
	"UDP_CHECK":  {udpProbes, true, 1, time.Second},
	"MISC_CHECK": {scriptProbes, false, 0, time.Second},
	"FILE_CHECK": {probes: fileProbes},
}

// checkersOf translates a real server's checkers. They connect to port unless they name one; the
// implied port needs no key.
func checkersOf(real *block, port, implied uint16) (checks []pairs) {
	for _, s := range real.head.body {
		kind, known := checkers[s.keyword()]
		if !known {
			continue
		}
		real.asked[s.keyword()] = true
		for _, one := range perHost(s) {
			b := real.r.open(one, real)
			probes, timing := kind.probes(b), kind.timing(b)
			target, ok := kind.target(b, port, implied)
			if b.close(); !ok || len(probes) == 0 {
				b.r.note(s, Dropped, "the check is missing a port, a url, a program or a file; the real server counts as up without it")
				continue
			}
			b.r.note(s, Mapped, lvsKey+".checks")
			for _, probe := range probes {
				checks = append(checks, slices.Concat(pairs{probe}, target, timing))
			}
		}
	}
	return checks
}

// perHost makes a checker of each host block, which older files have in SMTP_CHECK.
func perHost(s statement) (all []statement) {
	isHost := func(m statement) bool { return m.keyword() == "host" && s.keyword() == "SMTP_CHECK" }
	for _, m := range s.body {
		if isHost(m) {
			one := s
			one.body = append(slices.DeleteFunc(slices.Clone(s.body), isHost), m.body...)
			all = append(all, one)
		}
	}
	if all == nil {
		return []statement{s}
	}
	return all
}

func (k checker) target(b *block, port, implied uint16) (p pairs, ok bool) {
	p.text("address", b.host("connect_ip", "checks[].address"))
	if !k.connects {
		for _, s := range b.all("connect_port bindto bind_if fwmark") {
			b.r.note(s, Dropped, "has no effect on this kind of check")
		}
		return p, true
	}
	if port = uint16(b.number("connect_port", "checks[].port", int64(port), 1, math.MaxUint16)); port != implied {
		p.add("port", port)
	}
	p.text("source", b.host("bindto", "checks[].source"))
	p.text("interface", setting(b, "bind_if", "checks[].interface", "", func(s statement) (string, bool) { return s.word(0), interfaceName(s.word(0)) != "" }))
	p.add("mark", b.number("fwmark", "checks[].mark", 0, 0, math.MaxUint32))
	return p, port != 0
}

func (k checker) timing(b *block) (p pairs) {
	if b.head.keyword() == "FILE_CHECK" { // keepalived watches the file
		return pairs{"interval: 1s, rise: 1, fall: 1, initial: good"}
	}
	const least = 100 * time.Millisecond
	interval := b.timer("delay_loop", "checks[].interval", time.Minute, least)
	p.add("interval", interval)
	if b.head.keyword() == "MISC_CHECK" {
		// Without misc_timeout the limit is the virtual server's delay_loop, and not the checker's own.
		limit := b.parent.parent.timer("delay_loop", "checks[].interval", time.Minute, least)
		if own := b.timer("misc_timeout", "checks[].timeout", 0, 0).Round(least); own != 0 || limit != interval {
			p.add("timeout", cmp.Or(own, limit))
		}
	} else {
		p.add("timeout", b.timer("connect_timeout", "checks[].timeout", 5*time.Second, least))
	}
	p.add("rise", 1)
	keywords := "retry"
	if strings.HasSuffix(b.head.keyword(), "_GET") {
		keywords += " nb_get_retry"
	}
	retries := b.number(keywords, "checks[].fall", k.retries, 0, 999)
	p.add("fall", retries+1)
	if pause := b.timer("delay_before_retry", "checks[].retry_interval", k.pause, least); retries > 0 && pause != interval {
		p.add("retry_interval", pause)
	}
	p.add("warmup", b.timer("warmup", "checks[].warmup", 0, 0))
	if b.flag("alpha", "checks[].initial", false) {
		return append(p, "initial: bad")
	}
	return append(p, "initial: good")
}

var (
	md5Digits  = regexp.MustCompile(`^[0-9a-fA-F]{32}$`)
	httpStatus = regexp.MustCompile(`^[1-5][0-9]{2}(-[1-5][0-9]{2})?$`)
	domainName = regexp.MustCompile(`^(\.|[\w-]{1,63}(\.[\w-]{1,63})*\.?)$`)
)

func httpProbes(b *block) (probes []string) {
	var secure pairs
	b.flag("enable_sni", "checks[].http.host", false)
	if name := b.text("sni_name", "checks[].http.server_name"); b.head.keyword() == "SSL_GET" {
		secure = pairs{"https: true, insecure: true"} // keepalived verifies no certificate
		secure.text("server_name", name)
	}
	for _, s := range b.all("url") {
		u := b.r.open(s, b)
		path := setting(u, "path", "checks[].http.uri", "", func(s statement) (string, bool) {
			_, err := url.ParseRequestURI(s.word(0))
			return s.word(0), err == nil && strings.HasPrefix(s.word(0), "/")
		})
		var p pairs
		p.text("uri", path)
		p.text("host", u.text("virtualhost", "checks[].http.host"))
		p.add("status", listYAML(statusesOf(u)))
		p.text("md5", setting(u, "digest", "checks[].http.md5", "", func(s statement) (string, bool) { return s.word(0), md5Digits.MatchString(s.word(0)) }))
		key, pattern := patternOf(u)
		p.text(key, pattern)
		p.add("match_headers", pattern != "") // keepalived searches its whole buffer
		if u.close(); path == "" {
			b.r.note(s, Dropped, "has no path that begins with /")
			continue
		}
		probes = append(probes, fmt.Sprint("http: ", append(p, secure...)))
	}
	return probes
}

func statusesOf(u *block) []string {
	var all []string // several lines add up
	return setting(u, "status_code", "checks[].http.status", []string{"200-299"}, func(s statement) ([]string, bool) {
		if slices.ContainsFunc(s.words[1:], func(w string) bool { return !httpStatus.MatchString(w) || w[len(w)-3:] < w[:3] }) {
			return nil, false
		}
		all = append(all, s.words[1:]...)
		return all, len(all) > 0
	})
}

func patternOf(u *block) (key, pattern string) {
	flags := ""
	for _, s := range u.all("regex_options") {
		for _, option := range s.words[1:] {
			if flag, known := map[string]string{"caseless": "(?i)", "dotall": "(?s)", "multiline": "(?m)", "ungreedy": "(?U)", "utf": ""}[option]; known {
				flags += flag
				u.r.note(s, Mapped, lvsKey+".checks[].http.body")
			} else {
				u.r.note(s, Dropped, "RE2 has no option "+option+"; see that the expression still matches")
			}
		}
	}
	if key = "body"; u.flag("regex_no_match", "checks[].http.not_body", false) {
		key = "not_body"
	}
	return key, setting(u, "regex", "checks[].http."+key, "", func(s statement) (string, bool) {
		words, ok := cutWords(s.raw, true)
		if !ok || len(words) < 2 {
			return "", false
		}
		text := flags + strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(words[1])
		_, err := regexp.Compile(text)
		return text, err == nil && clean(text) == text
	})
}

func smtpProbes(b *block) []string {
	var p pairs
	p.text("helo", b.text("helo_name", "checks[].smtp.helo"))
	return []string{fmt.Sprint("smtp: ", p)}
}

func dnsProbes(b *block) []string {
	var p pairs
	p.text("name", setting(b, "name", "checks[].dns.name", "", func(s statement) (string, bool) {
		return s.word(0), len(s.word(0)) <= 253 && domainName.MatchString(s.word(0))
	}))
	p.add("type", b.oneOf("type", "checks[].dns.type", "", "A AAAA CNAME DNSKEY MX NS RRSIG SOA TXT"))
	return []string{fmt.Sprint("dns: ", p)}
}

func udpProbes(b *block) []string {
	var p pairs
	// Without a payload keepalived sends arbitrary bytes, and some servers ignore an empty datagram.
	p.text("send", setting(b, "payload", "checks[].udp.send", "00", hexOf("")))
	expect := setting(b, "require_reply", "checks[].udp.expect", "", hexOf("x"))
	least := b.number("min_reply_length", "checks[].udp.min_length", 0, 0, math.MaxUint16)
	most := b.number("max_reply_length", "checks[].udp.max_length", 255, 0, math.MaxUint16)
	p.add("reply", len(b.all("require_reply")) > 0)
	if expect != "" { // keepalived looks at the length only then
		p.text("expect", expect)
		p.add("min_length", least)
		p.add("max_length", max(most, least, min(int64(len(expect)/2), math.MaxUint16)))
	}
	return []string{fmt.Sprint("udp: ", p)}
}

// hexOf reads keepalived's HEX_STR, in which the odd last digit of a word is a byte of its own.
func hexOf(wildcard string) func(statement) (string, bool) {
	return func(s statement) (digits string, ok bool) {
		for w := range strings.FieldsSeq(strings.ToLower(strings.Join(s.words[1:], " "))) {
			if last := len(w) - 1; last%2 == 0 {
				w = w[:last] + "0" + w[last:]
			}
			digits += w
		}
		return digits, strings.Trim(digits, "0123456789abcdef"+wildcard) == ""
	}
}

func scriptProbes(b *block) []string {
	user := b.r.defaults.user
	for _, s := range b.all("user") {
		user = b.r.user(s, lvsKey+".checks[].script.user")
	}
	var more pairs
	more.add("sets_weight", b.flag("misc_dynamic", "checks[].script.sets_weight", false))
	p := b.program("misc_path", "checks[].script", user, more...)
	if p == nil {
		return nil
	}
	return []string{fmt.Sprint("script: ", p)}
}

func fileProbes(b *block) []string {
	name := "file " + b.text("track_file", "checks[].file")
	file := b.r.open(b.r.tracked[name], nil)
	weightOf := func(s statement) (string, bool) {
		n, ok := between(s.word(0), -math.MaxInt32, math.MaxInt32)
		switch {
		case s.word(1) != "reverse":
		case n == 0:
			return "reverse: true", ok
		default:
			n = -n
		}
		return fmt.Sprint("weight: ", n), ok
	}
	const key = "checks[].file.weight"
	weight := cmp.Or(setting(b, "weight", key, "", weightOf), setting(file, "weight", key, "weight: 1", weightOf))
	path := file.text("file", "checks[].file.path")
	if !strings.HasPrefix(path, "/") {
		return nil
	}
	for _, s := range file.all("init_file") {
		b.r.note(s, Dropped, "the file isn't created; a missing file counts as 0")
	}
	b.r.used[name] = true
	return []string{fmt.Sprint("file: ", pairs{"path: " + strconv.Quote(path), weight})}
}

package config

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"regexp/syntax"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Webhook is a power device behind HTTP. In its URLs {action}, {target} and {epoch} are filled in.
type Webhook struct {
	URL         string        `mapstructure:"url" required:"true" hint:"write the address to call, such as https://pdu.example.net/outlet/5/{action}"`
	Method      string        `mapstructure:"method" default:"POST" oneof:"GET POST PUT PATCH DELETE"`
	HeadersFile string        `mapstructure:"headers_file"`
	Headers     []Header      `mapstructure:"-"` // the content of HeadersFile
	CAFile      string        `mapstructure:"ca_file"`
	CA          []byte        `mapstructure:"-" json:"-"` // the content of CAFile; nil without one
	Timeout     time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-10m"`
	// ConnectTimeout is how long the server may take to accept a connection.
	ConnectTimeout time.Duration  `mapstructure:"connect_timeout" computed:"3s, at most timeout" range:"100ms-1m"`
	TrustAck       bool           `mapstructure:"trust_ack" default:"false"` // an accepted request counts as off
	Status         *WebhookStatus `mapstructure:"status"`
}

// WebhookStatus is the request that proves a node off.
type WebhookStatus struct {
	URL    string `mapstructure:"url" required:"true" hint:"write the address that tells the power state"`
	Method string `mapstructure:"method" default:"GET" oneof:"GET POST"`
	// Off matches an answer that means off: "json.path = value", "json.path ~ regexp" or "~
	// regexp".
	Off string `mapstructure:"off" required:"true" hint:"say what off looks like: off: power.state = off, or off: ~ ^off$"`
}

// Header is one line of a headers file.
type Header struct {
	Name  string
	Value Secret
}

var webhookPlaceholders = []string{"{action}", "{target}", "{epoch}"}

func validateWebhook(rep *report.Report, seen *deviceOwners, node string, w *Webhook, path string) {
	validateWebhookURL(rep, path+".url", w.URL)
	validate.AbsolutePath(rep, path+".headers_file", w.HeadersFile)
	validate.AbsolutePath(rep, path+".ca_file", w.CAFile)
	if !strings.Contains(w.URL, "{target}") {
		seen.urls.add(rep, w.URL, node, path+".url", "is the url of %s, too", "give each node its own, or put {target} into it")
	}
	switch hasStatus := rep.Has(path + ".status"); {
	case !hasStatus && !w.TrustAck && !rep.Has(path+".trust_ack"):
		rep.Error(path+".status", "is missing: nothing proves that the power is off", "write status: {url: ..., off: ...}; to count an accepted request as off, write trust_ack: true")
	case !hasStatus && !w.TrustAck && !rep.HasError(path+".trust_ack"):
		rep.Error(path+".trust_ack", "is false, and there is no status: nothing proves that the power is off", "write status: {url: ..., off: ...}")
	case hasStatus && w.TrustAck:
		rep.Error(path+".trust_ack", "there is a status, which proves more", "remove trust_ack, or the status")
	case w.TrustAck:
		rep.Warn(path+".trust_ack", "an accepted request counts as off, and nothing proves it", "add a status where the device has one")
	}
	if s := w.Status; s != nil {
		validateWebhookURL(rep, path+".status.url", s.URL)
		validateOffCondition(rep, path+".status.off", s.Off)
	}
}

// secretParameter matches the query parameters that carry secrets.
var secretParameter = regexp.MustCompile(`(?i)(pass|secret|token|api_?key|auth)`)

// validateWebhookURL validates a URL. Its messages do not repeat the URL, which may contain a
// secret.
func validateWebhookURL(rep *report.Report, path, text string) {
	if text == "" {
		return
	}
	validate.Placeholders(rep, path, text, webhookPlaceholders...)
	u, err := url.Parse(validate.FillPlaceholders(text, "x"))
	other, err2 := url.Parse(validate.FillPlaceholders(text, "y"))
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		rep.Error(path, "is not a web address", "write it as https://host/path")
		return
	case u.User != nil:
		rep.Error(path, "has a user name or password in it", "put them as a line \"Authorization: ...\" in a file, and name that with headers_file")
	case err2 != nil || u.Host != other.Host:
		rep.Error(path, "has a placeholder in the host", "put it in the path or the query: a placeholder must not change the server")
	case u.Fragment != "":
		rep.Error(path, "has a fragment (#), which is never sent", "remove it, or write %23")
	case u.Scheme == "http" && !isLoopback(u.Hostname()):
		rep.Warn(path, "plain http: anyone on the network path can forge a power-off confirmation", "use https where the device has it")
	}
	for name := range u.Query() {
		if secretParameter.MatchString(name) {
			rep.Warn(path, "seems to have a secret in it", "put it in a header, in a file named with headers_file, where the device allows that")
			break
		}
	}
}

func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback()
}

// validateOffCondition requires the form PATH = VALUE, PATH ~ REGEXP or ~ REGEXP. The device itself
// validates the path and the value.
func validateOffCondition(rep *report.Report, path, off string) {
	if off == "" {
		return
	}
	at := strings.IndexAny(off, "=~")
	if at < 0 || strings.TrimSpace(off[at+1:]) == "" || off[at] == '=' && strings.TrimSpace(off[:at]) == "" {
		rep.Error(path, fmt.Sprintf("%q is not a condition on the response", off), "write a path in the JSON and a value, as in power.state = off, or ~ and a regular expression")
		return
	}
	if off[at] == '=' {
		return
	}
	pattern := strings.TrimSpace(off[at+1:])
	re, err := syntax.Parse(pattern, syntax.Perl)
	switch {
	case err != nil:
		rep.Error(path, fmt.Sprintf("%q is not a regular expression", pattern), "see https://pkg.go.dev/regexp/syntax")
	case strings.TrimSpace(off[:at]) == "" && !isAnchored(re):
		rep.Warn(path, fmt.Sprintf("%q may match anywhere in the answer: a login page with \"Log off\" on it would count as a confirmed power-off", pattern),
			"name the place in the JSON, as in power.state = off, or match the whole text, as in ~ ^off$")
	}
}

// isAnchored reports whether an expression can match only a whole text.
func isAnchored(re *syntax.Regexp) bool {
	return re.Op == syntax.OpConcat && re.Sub[0].Op == syntax.OpBeginText && re.Sub[len(re.Sub)-1].Op == syntax.OpEndText
}

func resolveWebhook(rs *resolver, w *Webhook, path string) {
	w.Headers = rs.headers(path+".headers_file", w.HeadersFile)
	w.CA = rs.files.Public(path+".ca_file", w.CAFile)
}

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
	"github.com/solevip/solevip/internal/network/webtemplate"
)

// Webhook is a power device behind HTTP. In its URLs and bodies {action}, {action:OFF|ON}, {target}
// and {epoch} are filled in.
type Webhook struct {
	URL         string        `mapstructure:"url" required:"true" hint:"write the address to call, such as https://pdu.example.net/outlet/5/{action}"`
	Method      string        `mapstructure:"method" default:"POST" oneof:"GET POST PUT PATCH DELETE"`
	Body        string        `mapstructure:"body" verbatim:"true" hint:"put the whole body in single quotes"`
	HeadersFile string        `mapstructure:"headers_file"`
	Headers     []Header      `mapstructure:"-"` // the content of HeadersFile
	CAFile      string        `mapstructure:"ca_file"`
	CA          []byte        `mapstructure:"-" json:"-"`  // the content of CAFile; nil without one
	ServerName  string        `mapstructure:"server_name"` // the name in the certificate
	Fingerprint string        `mapstructure:"fingerprint"` // SHA-256 of the certificate, instead of an authority
	Timeout     time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-10m"`
	// ConnectTimeout is how long the server may take to accept a connection.
	ConnectTimeout time.Duration  `mapstructure:"connect_timeout" computed:"3s, at most timeout" range:"100ms-1m"`
	TrustAck       bool           `mapstructure:"trust_ack" default:"false"` // an accepted request counts as off
	Status         *WebhookStatus `mapstructure:"status"`
}

// CanPowerOn reports whether the request names its action, so that it can also switch the power on.
func (w Webhook) CanPowerOn() bool { return webtemplate.HasAction(w.URL + w.Body) }

// WebhookStatus is the request that proves a node off.
type WebhookStatus struct {
	URL    string `mapstructure:"url" required:"true" hint:"write the address that tells the power state"`
	Method string `mapstructure:"method" default:"GET" oneof:"GET POST"`
	Body   string `mapstructure:"body" verbatim:"true" hint:"put the whole body in single quotes"`
	// Off matches an answer that means off: "json.path = value", "json.path ~ regexp" or "~
	// regexp".
	Off string `mapstructure:"off" required:"true" hint:"say what off looks like: off: power.state = off, or off: ~ ^off$"`
	// On matches an answer that means on. If it is set, every other answer is an error.
	On string `mapstructure:"on"`
}

// Header is one line of a headers file.
type Header struct {
	Name  string
	Value Secret
}

func validateWebhook(rep *report.Report, seen *deviceOwners, node string, w *Webhook, path string) {
	validateWebhookURL(rep, path+".url", w.URL, "off")
	validateWebhookBody(rep, path+".body", w.Body, w.Method, "off")
	validateWebhookTrust(rep, w, path)
	validate.AbsolutePath(rep, path+".headers_file", w.HeadersFile)
	validate.AbsolutePath(rep, path+".ca_file", w.CAFile)
	if !strings.Contains(w.URL+w.Body, "{target}") {
		seen.urls.add(rep, w.URL+strings.Join(strings.Fields(w.Body), ""), node, path+".url", "is the url of %s, too", "give each node its own, or put {target} into it")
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
		validateWebhookURL(rep, path+".status.url", s.URL, "status")
		validateWebhookBody(rep, path+".status.body", s.Body, s.Method, "status")
		validateCondition(rep, path+".status.off", s.Off, true)
		validateCondition(rep, path+".status.on", s.On, false)
		// Where only the body names the outlet, a copied status is easily overlooked.
		if reading := fmt.Sprint([]string{s.URL, s.Body, s.Off, w.HeadersFile}); w.Body != "" && !strings.Contains(reading, "{target}") {
			if other, ok := seen.urls[reading]; ok && other != node {
				rep.Error(path+".status", "is the status of "+other+", too: one node would count as off when the other is", "name this node's outlet in it")
			}
			seen.urls[reading] = node
		}
	}
}

// secretParameter matches the query parameters that carry secrets.
var secretParameter = regexp.MustCompile(webtemplate.SecretName)

// validateWebhookURL validates a URL. Its messages do not repeat the URL, which may contain a
// secret.
func validateWebhookURL(rep *report.Report, path, text, action string) {
	if text == "" {
		return
	}
	reportBuild(rep, path, webtemplate.CheckURL(text, action))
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
		rep.Warn(path, "plain http: anyone on the path can read its headers, and forge a power-off confirmation",
			"use https where the device has it")
	}
	for name := range u.Query() {
		if secretParameter.MatchString(name) {
			warnOfSecret(rep, path)
			break
		}
	}
}

func validateWebhookBody(rep *report.Report, path, body, method, action string) {
	if body != "" && method == "GET" {
		rep.Error(path, "can't be sent with the method GET", "write method: POST beside it")
	}
	reportBuild(rep, path, webtemplate.CheckBody(body, action))
	if len(webtemplate.Secrets(body)) > 0 {
		warnOfSecret(rep, path)
	}
}

func warnOfSecret(rep *report.Report, path string) {
	rep.Warn(path, "seems to have a secret in it", "put it in a header, in a file named with headers_file, where the device allows that")
}

// validateWebhookTrust refuses keys that promise a certificate check which no request would make.
func validateWebhookTrust(rep *report.Report, w *Webhook, path string) {
	validateFingerprint(rep, path, w.Fingerprint)
	plain := func(url string) bool { return strings.HasPrefix(strings.ToLower(url), "http:") }
	for _, key := range []string{".fingerprint", ".server_name"} {
		if rep.Has(path+key) && plain(w.URL) && (w.Status == nil || plain(w.Status.URL)) {
			rep.Error(path+key, "has no effect, because plain http has no certificate", "write https in the urls, or remove this key")
		}
	}
}

func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback()
}

// validateCondition requires the form PATH = VALUE, PATH ~ REGEXP or ~ REGEXP. The device itself
// validates the path and the value.
func validateCondition(rep *report.Report, path, text string, provesOff bool) {
	if text == "" {
		return
	}
	at := strings.IndexAny(text, "=~")
	if at < 0 || strings.TrimSpace(text[at+1:]) == "" || text[at] == '=' && strings.TrimSpace(text[:at]) == "" {
		rep.Error(path, fmt.Sprintf("%q is not a condition on the response", text), "write a path in the JSON and a value, as in power.state = off, or ~ and a regular expression")
		return
	}
	if text[at] == '=' {
		return
	}
	pattern := strings.TrimSpace(text[at+1:])
	re, err := syntax.Parse(pattern, syntax.Perl)
	switch {
	case err != nil:
		rep.Error(path, fmt.Sprintf("%q is not a regular expression", pattern), "see https://pkg.go.dev/regexp/syntax")
	case provesOff && strings.TrimSpace(text[:at]) == "" && !isAnchored(re):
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

// Package webtemplate fills in the placeholders of a fence webhook's URL and body, and derives the
// body's content type. The configuration validates with it, and the device sends with it.
package webtemplate

import (
	"encoding/json"
	"html"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Values are what the placeholders stand for.
type Values struct {
	Action string // off, on or status
	Target string
	Epoch  uint64
}

var (
	// action matches {action}, and {action:OFF|ON} with a device's own words for off and on.
	action = regexp.MustCompile(`\{action(?::([\w.-]+)\|([\w.-]+))?\}`)
	known  = regexp.MustCompile(action.String() + `|\{target\}|\{epoch\}`)
	// In a body, a JSON object and a Jinja expression are not mistyped placeholders.
	inBody = regexp.MustCompile(`\{\w+(?::[^{}"]*)?\}`)
	inURL  = regexp.MustCompile(`\{[^{}]*\}`)
	form   = regexp.MustCompile(`^[\w.%\[\]-]+=\S*$`)
)

// HasAction reports whether a text differs between the requests for off and for on.
func HasAction(text string) bool {
	return URL(text, Values{Action: "off"}) != URL(text, Values{Action: "on"})
}

// URL fills in a URL.
func URL(text string, v Values) string { return fill(text, v, escapeURL) }

// Body fills in a body, with the escaping that its content type needs.
func Body(text string, v Values) (body, contentType string) {
	trimmed := strings.TrimSpace(text)
	switch sample := URL(trimmed, Values{Action: "off", Target: "node"}); {
	case strings.IndexAny(sample, "{[") == 0:
		return fill(text, v, escapeJSON), jsonType
	case strings.HasPrefix(sample, "<"):
		return fill(trimmed, v, html.EscapeString), "application/xml"
	case form.MatchString(sample): // The newline of a YAML block would join the last value.
		return URL(trimmed, v), "application/x-www-form-urlencoded"
	}
	return fill(text, v, func(s string) string { return s }), "text/plain"
}

const jsonType = "application/json"

// CheckURL refuses a placeholder that the request for an action does not fill in.
func CheckURL(text, action string) error { return checkPlaceholders(inURL, text, action) }

// CheckBody is like [CheckURL], and also refuses malformed JSON. Its errors do not repeat the body,
// which may contain a secret.
func CheckBody(text, action string) error {
	if err := checkPlaceholders(inBody, text, action); err != nil {
		return err
	}
	for _, a := range []string{action, "on"} {
		if body, kind := Body(text, Values{Action: a, Target: "node"}); kind == jsonType && !json.Valid([]byte(body)) {
			return problem.Mistake("begins like JSON, but is not valid JSON", `put names and texts in double quotes, as in '{"state": "{action}"}'`)
		}
	}
	return nil
}

func checkPlaceholders(candidates *regexp.Regexp, text, request string) error {
	for _, p := range candidates.FindAllString(text, -1) {
		name, _, hasWords := strings.Cut(p, ":")
		switch {
		case known.MatchString(p) && hasWords && request == "status":
			return problem.Mistake(p+" is a command, and this request only reads", "remove it")
		case known.MatchString(p):
		case name == "{action":
			return problem.Mistake("{action:...} needs the device's word for off, then that for on", "write them as in {action:0|1}")
		case hasWords:
			p = name + ":...}"
			fallthrough
		default:
			return problem.Mistake(p+" is not filled in here", "known here: {action}, {target}, {epoch}")
		}
	}
	return nil
}

func fill(text string, v Values, escape func(string) string) string {
	return known.ReplaceAllStringFunc(text, func(p string) string {
		switch p {
		case "{target}":
			return escape(v.Target)
		case "{epoch}":
			return strconv.FormatUint(v.Epoch, 10)
		case "{action}":
			return v.Action
		}
		words := action.FindStringSubmatch(p)
		return map[string]string{"off": words[1], "on": words[2]}[v.Action]
	})
}

// escapeURL keeps only unreserved characters (RFC 3986 §2.3), so that the same text is safe in a
// path, a query and a form.
func escapeURL(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

func escapeJSON(s string) string {
	quoted, _ := json.Marshal(s) // A string can't fail.
	return string(quoted[1 : len(quoted)-1])
}

// SecretName matches the names of parameters that carry secrets.
const SecretName = `(?i:pass|secret|token|api_?key|auth)`

var secretValue = regexp.MustCompile(SecretName + `[\w-]*(?:"?\s*[:=]\s*"((?:[^"\\]|\\.)+)|(?:=|"\s*:\s*)([^&\s",{}]+)|>([^<\s][^<]*))`)

// Secrets returns the values in JSON, XML or a form whose names suggest a secret.
func Secrets(text string) (found []string) {
	for _, m := range secretValue.FindAllStringSubmatch(text, -1) {
		var fromJSON string
		_ = json.Unmarshal([]byte(`"`+m[1]+`"`), &fromJSON) // If not, it is found as written.
		fromForm, _ := url.QueryUnescape(m[2])
		found = append(found, m[1]+m[2]+m[3], fromJSON+fromForm+html.UnescapeString(m[3]))
	}
	return found
}

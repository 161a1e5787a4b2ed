package webhook

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/solevip/solevip/internal/network/webtemplate"
	"github.com/solevip/solevip/internal/problem"
)

// template is a URL with places to fill in.
type template struct {
	raw   string
	shown string // without user and query values
}

var place = regexp.MustCompile(`\{[^{}]*\}`)

// parseTemplate checks a URL as if it were filled in, and that what is filled in can't change
// where the request goes.
func parseTemplate(raw, action string) (template, error) {
	if raw == "" {
		return template{}, errors.New("missing")
	}
	if err := webtemplate.CheckURL(raw, action); err != nil {
		return template{}, err
	}
	sample, err := url.Parse(place.ReplaceAllString(raw, "a"))
	if err != nil {
		return template{}, errors.New("not a URL (it isn't shown, as it may hide a password)")
	}
	other, err := url.Parse(place.ReplaceAllString(raw, "b"))
	switch {
	case err != nil || sample.Host != other.Host || sample.Scheme != other.Scheme || sample.User.String() != other.User.String():
		return template{}, errors.New("only the path and the query can be filled in")
	case sample.Scheme != "http" && sample.Scheme != "https":
		return template{}, problem.Mistake(fmt.Sprintf("scheme %q", sample.Scheme), "use https or http")
	case sample.Host == "":
		return template{}, errors.New("no host")
	case sample.Fragment != "":
		return template{}, problem.Mistake("a fragment (#) is never sent", "write %23")
	}
	return template{raw: raw, shown: redact(raw)}, nil
}

// String is the template without what it hides.
func (t template) String() string { return t.shown }

var (
	userinfo = regexp.MustCompile(`^([a-z]+://)[^/?#]*@`)
	value    = regexp.MustCompile(`=[^&{}]+`)
)

// redact hides the user and the literal values of the query.
func redact(raw string) string {
	raw = userinfo.ReplaceAllString(raw, "${1}***@")
	path, query, has := strings.Cut(raw, "?")
	if !has {
		return path
	}
	if strings.Contains(query, "=") {
		return path + "?" + value.ReplaceAllString(query, "=***")
	}
	return path + "?***"
}

// hidden is what redact hides, as it is written and as the server sees it.
func (t template) hidden() []string {
	u, err := url.Parse(t.raw)
	if err != nil {
		return nil
	}
	var all []string
	if password, has := u.User.Password(); has {
		all = append(all, password)
	}
	for _, values := range u.Query() {
		for _, v := range values {
			if !place.MatchString(v) {
				all = append(all, v, url.QueryEscape(v))
			}
		}
	}
	return all
}

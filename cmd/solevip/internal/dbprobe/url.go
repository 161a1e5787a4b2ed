package dbprobe

import (
	"errors"
	"net/url"
	"regexp"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

// ErrPasswordGiven refuses a password on the command line.
var ErrPasswordGiven = hint.With(errors.New("other users can read a password on the command line"),
	"leave it out, and use --password-file, PGPASSWORD, ~/.pgpass, MYSQL_PWD or the prompt")

var (
	errNoURL = hint.With(errors.New("the argument is not a database URL"),
		"write postgresql://USER@HOST:PORT/DATABASE, or the same with mysql://; put an IPv6 address in brackets")

	// A password may contain any character, so every colon before an at sign counts.
	passwordInURL = regexp.MustCompile(`(?is)://.*:.*@|(password|passwd|pwd)\d?\s*=`)
	urlSyntax     = regexp.MustCompile(
		`^(?i:(postgres|postgresql|mysql|mariadb))://(?:([^/?]*)@)?([^/?@]*)(?:/([^?]*))?(?:\?(.*))?$`)
	hostSyntax = regexp.MustCompile(`^(\[[\w:.%-]+\]|[\w.%-]*)(?::(\d{1,5}))?$`)
)

// location is a parsed URL. Package url can't parse a list of hosts.
type location struct {
	postgreSQL     bool
	user, database string
	hosts          []string // each with its port, if it has one
	params         url.Values
}

// parseURL quotes no part of a malformed URL, because that part may be a password.
func parseURL(text string) (l location, err error) {
	if passwordInURL.MatchString(text) {
		return l, ErrPasswordGiven
	}
	m := urlSyntax.FindStringSubmatch(text)
	if m == nil {
		return l, errNoURL
	}
	l.postgreSQL = strings.HasPrefix(strings.ToLower(m[1]), "postgres")
	var errs [3]error
	l.user, errs[0] = url.PathUnescape(m[2])
	l.database, errs[1] = url.PathUnescape(m[4])
	l.params, errs[2] = url.ParseQuery(strings.ReplaceAll(m[5], "+", "%2B")) // as in libpq, + is no space
	if errors.Join(errs[:]...) != nil {
		return l, errNoURL
	}
	for key := range l.params {
		if passwordInURL.MatchString(key + "=") {
			return l, ErrPasswordGiven
		}
	}
	for host := range strings.SplitSeq(m[3], ",") {
		if !hostSyntax.MatchString(host) {
			return l, errNoURL
		}
		l.hosts = append(l.hosts, host)
	}
	return l, nil
}

// take removes a parameter, and returns its value.
func (l location) take(key string) string {
	defer l.params.Del(key)
	return l.params.Get(key)
}

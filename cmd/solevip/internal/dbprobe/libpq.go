package dbprobe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// parameters are those of a URL or a service file that pgconn would send to the server. They include
// the ones of libpq that pgconn doesn't know, which the server would refuse.
type parameters map[string]string

// take removes a parameter, and returns its value.
func (p parameters) take(key string) string {
	defer delete(p, key)
	return p[key]
}

// ignoredParameters change nothing for a probe. It tries all hosts at once, and doesn't use GSSAPI.
var ignoredParameters = []string{"load_balance_hosts", "sslcompression", "gsslib", "gssdelegation"}

// unsupportedParameters ask for a protection or a login that the probe lacks. Each has the values that
// ask for nothing.
var unsupportedParameters = map[string][]string{
	"gssencmode": {"disable", "prefer"}, "requiressl": {"0"}, "requirepeer": nil,
	"sslcrl": nil, "sslcrldir": nil, "sslkeylogfile": nil,
	"ssl_min_protocol_version": {"TLSv1", "TLSv1.1", "TLSv1.2"}, "ssl_max_protocol_version": {"TLSv1.3"},
	"scram_client_key": nil, "scram_server_key": nil,
	"oauth_issuer": nil, "oauth_client_id": nil, "oauth_client_secret": nil, "oauth_scope": nil,
}

var errAddressCount = errors.New("hostaddr must have one IP address for each host before the URL's database")

// parsePostgreSQL returns the configuration for one host, which may be "" or only a port.
func parsePostgreSQL(host string, params url.Values) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig("postgresql://" + host + "/?" + strings.ReplaceAll(params.Encode(), "+", "%20"))
	if e, is := errors.AsType[*pgconn.ParseConfigError](err); is {
		e.ConnString = host // in place of a URL that the user didn't write
	}
	if err != nil {
		return nil, err
	}
	p := parameters(config.RuntimeParams)
	if address := p.take("hostaddr"); address != "" {
		isOther := func(f *pgconn.FallbackConfig) bool { return f.Host != config.Host }
		if _, err := netip.ParseAddr(address); err != nil || slices.ContainsFunc(config.Fallbacks, isOther) {
			return nil, errAddressCount
		}
		if strings.HasPrefix(config.Host, "/") { // no host is named, and pgconn would use a socket
			params = maps.Clone(params)
			params.Set("host", address)
			return parsePostgreSQL(host, params)
		}
		config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	}
	fallback := p.take("fallback_application_name")
	p["application_name"] = cmp.Or(p["application_name"], fallback, "solevip db probe")
	if p["client_encoding"] == "auto" { // libpq would put the locale's in its place
		delete(p, "client_encoding")
	}
	dialer, err := libpqDialer(p)
	config.DialFunc = dialer.DialContext
	return config, cmp.Or(err, p.removeUnused())
}

// removeUnused quotes no value, because some are secrets.
func (p parameters) removeUnused() error {
	for _, key := range ignoredParameters {
		delete(p, key)
	}
	for _, key := range slices.Sorted(maps.Keys(unsupportedParameters)) {
		if value := p.take(key); value != "" && !slices.Contains(unsupportedParameters[key], value) {
			return fmt.Errorf("db probe can't do what libpq's parameter %s asks for; leave that parameter out", key)
		}
	}
	return nil
}

// libpqDialer applies libpq's TCP parameters, and removes them. Without them the kernel's defaults
// apply, and not Go's much shorter ones.
func libpqDialer(p parameters) (*net.Dialer, error) {
	var errs []error
	number := func(key, unset string) int {
		n, err := strconv.ParseUint(cmp.Or(p.take(key), unset), 10, 31)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s in the URL must be a whole number", key))
		}
		return int(n)
	}
	const kernelDefault = -1
	return &net.Dialer{
		KeepAlive: kernelDefault,
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   number("keepalives", "1") != 0,
			Idle:     cmp.Or(time.Duration(number("keepalives_idle", "0"))*time.Second, kernelDefault),
			Interval: cmp.Or(time.Duration(number("keepalives_interval", "0"))*time.Second, kernelDefault),
			Count:    cmp.Or(number("keepalives_count", "0"), kernelDefault),
		},
		Control: userTimeout(number("tcp_user_timeout", "0")),
	}, errors.Join(errs...)
}

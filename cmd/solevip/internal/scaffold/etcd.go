package scaffold

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// parseArbiters also takes the word etcd, which leads to [setup.etcdQuestions].
func (s *setup) parseArbiters(text string) error {
	if s.etcdByAnswer = strings.EqualFold(text, "etcd"); s.etcdByAnswer {
		s.Arbiters = nil // A refused answer may have left some.
	} else if err := parseHosts(&s.Arbiters)(text); err != nil {
		return fmt.Errorf("%w; to use etcd in place of an arbiter, answer etcd", err)
	}
	return nil
}

// etcdQuestions ask for the values of the flags for etcd.
func (s *setup) etcdQuestions() []question {
	l := &s.ledger
	after := func(answer *string) func() bool { return func() bool { return s.etcdByAnswer && *answer != "" } }
	chosen := func() bool { return s.etcdByAnswer }
	return []question{
		{flag: "etcd", text: "client URL of every etcd member, as https://IP:2379,https://IP:2379",
			parse: l.parseEndpoints, needed: chosen},
		{flag: "etcd-ca", text: "file with the certificate of etcd's authority", parse: s.parseFile(&l.etcdTLS.CA, false),
			needed: func() bool { return chosen() && strings.HasPrefix(l.etcd[0], "https:") }},
		{flag: "etcd-cert", text: "file with the client certificate; {node} stands for each member", suggested: none,
			parse: orNone(s.parseFile(&l.etcdTLS.Cert, true)), needed: after(&l.etcdTLS.CA)},
		{flag: "etcd-key", text: "file with that certificate's key",
			parse: s.parseFile(&l.etcdTLS.Key, true), needed: after(&l.etcdTLS.Cert)},
		{flag: "etcd-user", text: "user name on etcd", suggested: none,
			parse: orNone(func(text string) error { l.etcdUser = text; return nil }), needed: chosen},
		{flag: "etcd-password-file", text: "file with that user's password",
			parse: s.parseFile(&l.etcdPassword, false), needed: after(&l.etcdUser)},
	}
}

// parseEndpoints doesn't repeat a wrong URL, which may contain a password.
func (l *ledger) parseEndpoints(text string) error {
	l.etcd = nil
	for endpoint := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		u, err := url.Parse(endpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" || u.User != nil ||
			strings.Trim(u.Path, "/") != "" {
			return errors.New("write each URL with its port and without a login, such as https://10.0.0.21:2379")
		}
		if len(l.etcd) > 0 && !strings.HasPrefix(l.etcd[0], u.Scheme+":") {
			return errors.New("write https in all URLs, or in none")
		}
		l.etcd = append(l.etcd, u.String())
	}
	if len(l.etcd) == 0 {
		return errors.New("write at least one URL")
	}
	return nil
}

// parseFile reads the file at once, so that a wrong name doesn't cost the later answers.
func (s *setup) parseFile(to *string, perMember bool) func(string) error {
	return func(path string) error {
		for _, m := range s.Members {
			own := path
			if perMember {
				own = strings.ReplaceAll(path, "{node}", m.Name)
			}
			if _, err := s.sources.read(own); err != nil {
				return err
			}
		}
		*to = path
		return nil
	}
}

func orNone(parse func(string) error) func(string) error {
	return func(text string) error {
		if strings.EqualFold(text, none) {
			return nil
		}
		return parse(text)
	}
}

package systemd

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestReplacingTheCA follows the manual while a client writes: first to a new CA of solevip's,
// whose certificates are then renewed, and then to a company's CA with an intermediate.
func TestReplacingTheCA(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.PostgreSQL))
	t.Parallel()
	s := newSite(t, engineOf(nspawn.PostgreSQL))
	for _, step := range []struct {
		name string
		do   func(*site)
	}{
		{"install", (*site).installPair},
		{"a new CA", undisturbed((*site).changeToOwnCA)},
		{"renewal", undisturbed((*site).renewAll)},
		{"a company's CA", undisturbed((*site).changeToCompanyCA)},
		{"a copy and a switchover", (*site).useAllLinks},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

func (s *site) changeToOwnCA() {
	s.run(nspawn.Client, s.runbook("Replacing the CA", 4)[0])
	s.replaceCA()
}

// applyUnnoticed deploys a step, which must leave no problem behind.
func (s *site) applyUnnoticed() {
	s.applyDirectory()
	s.awaitNoProblem()
}

func (s *site) renewAll() {
	before := s.presentedCertificate("db1")
	s.show(s.runbook("Certificates", 2)[0])
	s.applyUnnoticed()
	for _, node := range s.nodes {
		if got := s.presentedCertificate(node); got == before || got != s.run(nspawn.Client, "cat orders/ca/"+node+".crt") {
			s.t.Errorf("%s doesn't present the renewed certificate", node)
		}
	}
}

// changeToCompanyCA signs the manual's requests. The chains come with text, CRLF and the root first.
func (s *site) changeToCompanyCA() {
	s.withOpenSSL(`mkdir company new-ca; cd company
		openssl req -x509 -newkey rsa:2048 -nodes -subj '/O=Example/CN=Example Root' -days 900 -keyout root.key -out root.crt
		openssl req -x509 -newkey rsa:2048 -nodes -subj '/O=Example/CN=Example Issuing' -days 800 -keyout issuing.key -out issuing.crt \
			-CA root.crt -CAkey root.key
		cp root.crt ../new-ca/ca.crt`)
	for _, node := range s.nodes {
		s.withOpenSSL("cd company\n" + strings.ReplaceAll(s.runbook("Your company's CA", 1)[0]+`
			openssl x509 -req -in db1.csr -copy_extensions copy -CA issuing.crt -CAkey issuing.key -days 400 -text -out db1.crt
			cat root.crt issuing.crt db1.crt | sed 's/$/\r/' >../new-ca/db1.crt; cp db1.key ../new-ca`, "db1", node))
	}
	s.run(nspawn.Client, "rm -rf old-ca; cp -r /mnt/new-ca .")
	s.replaceCA()
}

func (s *site) replaceCA() {
	want := s.run(nspawn.Client, "cat new-ca/ca.crt")
	for _, step := range s.runbook("Replacing the CA", 4)[1:] {
		s.run(nspawn.Client, step)
		s.applyUnnoticed()
	}
	for _, node := range s.nodes {
		if s.run(node, "cat /etc/solevip/ca.crt") != want {
			s.t.Errorf("%s trusts more than the new CA", node)
		}
	}
}

// useAllLinks needs port 7421 for the copy, and the members' own link for the doctor's failsafe test.
func (s *site) useAllLinks() {
	s.run("db2", "solevip db rebuild orders")
	s.switchOver()
	for _, node := range s.nodes {
		s.run(node, "solevip check --node "+node)
		for _, f := range s.findings(node) {
			if strings.HasPrefix(string(f.Code), "certificate") || strings.HasPrefix(string(f.Code), "peer") || strings.HasPrefix(string(f.Code), "failsafe") {
				s.t.Errorf("doctor on %s: %+v", node, f)
			}
		}
	}
}

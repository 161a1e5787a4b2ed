package logincheck

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// transfer is a file that the operator copies from another member.
type transfer struct {
	from     File
	to, mode string
}

const (
	private, public = "600", "644"
	addCA           = "put the CA's certificate into the file that ssl_ca names"
)

// run ends a warning with a command and with the one that puts it into force.
func (w Warning) run(m member, purpose, command, load string) Warning {
	if load == "" {
		w.Remedy = fmt.Sprintf("to %s, run this on %s, and then restart the server", purpose, m.Node)
		w.Command = command
		return w
	}
	w.Remedy, w.Command = fmt.Sprintf("to %s, run on %s", purpose, m.Node), command+" && "+load
	return w
}

// then ends a warning with a change that only the operator can make.
func (w Warning) then(m member, change, load string) Warning {
	w.Remedy, w.Command = "on "+m.Node+", "+change+", and run", load
	if load == "" {
		w.Remedy = "on " + m.Node + ", " + change + ", and restart the server"
	}
	return w
}

// asOwner is a command with the rights of the server's user. That user chooses the paths of the
// server's files and can turn them into links, so root must not open them.
func (m member) asOwner(words ...string) string {
	return problem.Command(append([]string{"runuser", "-u", m.Owner, "--"}, words...)...)
}

// pemBlocks is a script for sed. MySQL ends its files with a zero byte, about which bash would warn.
const pemBlocks = "/-BEGIN/,/-END/p"

// fetch is a command for another member that prints a part of one of this member's files.
func (m member) fetch(script, path string) string {
	return problem.Command("ssh", "-n", "root@"+m.Host, m.asOwner("sed", "-n", script, path))
}

// store is a command that saves its input as a file of the server's user, and keeps a backup.
func (m member) store(path, mode string) string {
	install := []string{"install", "--backup=t", "-m", mode, "/dev/stdin", path}
	if m.NewNeedsRoot && (path == m.NewCert || path == m.NewKey) {
		return problem.Command(slices.Insert(install, 2, "-o", m.Owner)...)
	}
	return m.asOwner("sh", "-c", "cat | "+problem.Command(install...)) // the user can't reopen root's pipe
}

// copy fetches all files before it replaces the first, and keeps the old ones as backups.
func (w Warning) copy(m, from member, what string, files []transfer, load string) Warning {
	var fetch, install []string
	for i, f := range files {
		if !f.from.Valid || f.from.Encrypted {
			const change = "save the content of %s on %s as %s (that file is encrypted or can't be read), " +
				"with the rest of the %s"
			return w.then(m, fmt.Sprintf(change, f.from.Path, from.Node, f.to, what), load)
		}
		if slices.ContainsFunc(files[:i], func(earlier transfer) bool { return earlier.to == f.to }) {
			continue
		}
		if f.from.Path == from.Key.Path { // one file may hold both the certificate and the key
			f.mode = private
		}
		fetch = append(fetch, fmt.Sprintf("f%d=$(%s)", i+1, from.fetch(pemBlocks, f.from.Path)))
		install = append(install, fmt.Sprintf(`echo "$f%d" | %s`, i+1, m.store(f.to, f.mode)))
	}
	command := "(" + strings.Join(slices.Concat(fetch, install), " && ") + ")"
	return w.run(m, "copy the "+what+" of "+from.Node, command, load)
}

// unloaded reports whether the certificate in the server's file isn't the one that it serves.
func (m member) unloaded() bool {
	stored := m.Cert.Certificates
	return m.hasCertificate() && len(stored) > 0 && !bytes.Equal(stored[0], m.chain[0].Raw)
}

func (w Warning) reload(m member) Warning {
	w.Remedy = fmt.Sprintf("the server on %s has not loaded %s yet; run there", m.Node, m.Cert.Path)
	w.Node, w.Command = m.Node, m.Reload
	return w
}

// replace gives a member the model's certificate, or a new one where a copy would lose something.
// The model is the zero value if no member has a valid certificate.
func (c comparison) replace(m, model member, what string) (w Warning, copiesCA bool) {
	w.What = what
	lost := slices.DeleteFunc(m.chain.names(), model.chain.covers)
	inUse := m.Node == c.Primary && m.hasCertificate()
	switch {
	case m.unloaded():
		return w.reload(m), false
	case len(m.chain) == 0 && (member{chain: chainOf(m.Cert.Certificates)}).issued():
		w.Remedy = fmt.Sprintf("%s has a certificate in %s; turn TLS on there, or see in the server's log "+
			"why the file was not loaded", m.Node, m.Cert.Path)
		return w, false
	case inUse && model.hasCertificate() && !sameCA(m.chain, model.chain, c.known):
		w = c.request(m, model, w) // a copy would lock out the clients that work now
		w.Remedy = "first make the clients trust the CA of " + model.Node + "; then " + w.Remedy
		return w, false
	case m.hasCertificate() && (!model.hasCertificate() || c.ReplicationVerifies || m.issued() && len(lost) > 0):
		return c.request(m, model, w), false
	case model.unloaded(): // a copy of its files would still differ
		return w.reload(model), false
	}
	files := []transfer{{model.Key, m.NewKey, private}, {model.Cert, m.NewCert, public}}
	unused := m.IgnoreCA || model.Node == c.members[0].Node // no client that works now needs the old CA
	if copiesCA = otherCA(m, model) && unused && m.CA.Replaceable && !c.ReplicationVerifies; copiesCA {
		files = append(files, transfer{model.CA, m.CA.Path, public})
	} else if m.VerifiesItself && !sameAuthorities(m.CA, model.CA) { // a copy would leave it without TLS
		change := fmt.Sprintf("save %s and %s of %s as %s and %s, %s",
			model.Cert.Path, model.Key.Path, model.Node, m.NewCert, m.NewKey, addCA)
		return w.then(m, change, m.Load), false
	}
	w = w.copy(m, model, "certificate and key", files, m.Load)
	if m.Load == "" {
		w.Remedy += " with ssl_cert and ssl_key set to the new files"
	}
	if len(lost) > 0 && !m.Ephemeral {
		w.Remedy = "if clients verify the name " + lost[0] + ", get all certificates from one CA; otherwise, " + w.Remedy
	}
	return w, copiesCA
}

// request asks for a certificate with the member's present key and names, and the missing ones.
func (c comparison) request(m, model member, w Warning) Warning {
	names := m.chain.names()
	for _, other := range c.members {
		names = append(names, c.missingNames(m, other)...)
	}
	if len(names) == 0 {
		names = []string{m.Node, m.Host}
	}
	var alternatives []string
	for _, name := range names {
		entry := "DNS:" + name
		if _, err := netip.ParseAddr(name); err == nil {
			entry = "IP:" + name
		}
		if !slices.Contains(alternatives, entry) {
			alternatives = append(alternatives, entry)
		}
	}
	ca := "the CA of all members"
	if model.issued() {
		ca = fmt.Sprintf("the CA of %s (%q)", model.Node, model.chain[0].Issuer)
	}
	target := m.Cert.Path
	if machineWide.MatchString(target) {
		target = "a new file (other programs may use " + target + "), name that file in the server's settings"
	}
	if m.VerifiesItself && !(model.issued() && sameCA(m.chain, model.chain, c.known)) {
		target += ", " + addCA
	}
	w.Remedy = fmt.Sprintf("have %s sign a new certificate, save that as %s, and load it with %s; "+
		"to print the request, run on %s", ca, target, m.Reload, m.Node)
	w.Command = m.asOwner("openssl", "req", "-new", "-key", cmp.Or(m.Key.Path, m.Cert.Path),
		"-subj", "/CN="+names[0], "-addext", "subjectAltName="+strings.Join(alternatives, ","))
	return w
}

// appendIntermediates copies the certificates that follow the other member's own in its file.
func appendIntermediates(m, other member, what string) Warning {
	w := Warning{What: what}
	if len(other.Cert.Certificates) < 2 || !m.Cert.Valid || !m.Cert.Replaceable {
		return w.then(m, "append that certificate to "+m.Cert.Path, m.Reload)
	}
	mode := public
	if m.Cert.Path == m.Key.Path {
		mode = private
	}
	command := fmt.Sprintf(`(f1=$(%s) && f2=$(%s) && printf '%%s\n' "$f1" "$f2" | %s)`,
		m.asOwner("sed", "-n", pemBlocks, m.Cert.Path),
		other.fetch("1,/END CERTIFICATE/d; /BEGIN CERTIFICATE/,/END CERTIFICATE/p", other.Cert.Path),
		m.store(m.Cert.Path, mode))
	return w.run(m, "append it to the server's file", command, m.Reload)
}

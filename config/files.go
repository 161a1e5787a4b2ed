package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/input"
	"github.com/solevip/solevip/internal/problem"
)

// maxSecret is the size of the largest secret or certificate file. A system's CA bundle must fit.
const maxSecret = 1 << 20

// reader looks at the files and variables that a configuration names, for one node or for all.
type reader struct {
	*document
	links  map[string]error // what the machine said of each interface; it lists all of them to answer
	config *Config
	node   string
	faults *[]Problem // takes what is wrong on this machine: the mistakes, or the warnings

	o       Options
	machine Machine // the zero one unless it is the node's
}

// readFiles fills in the secrets and makes sure that the other files are there.
func (d *document) readFiles(c *Config, o Options) {
	r := reader{document: d, config: c, node: o.Node, faults: &d.wrongs, o: o, links: map[string]error{}}
	if o.Node != "" {
		r.machine = o.Machine
	}
	if o.Files == WarnFiles {
		r.faults = &d.warnings
	}
	switch {
	case c.Ledger.Etcd != nil:
		r.etcd(c.Ledger.Etcd)
	case c.Ledger.Backend == backendRemote:
		r.tls("ledger.tls", c.Ledger.TLS)
	case c.Protected():
		r.tls("cluster.tls", c.Cluster.TLS)
	}
	if c.Metrics.TLS.CA != "" {
		r.tls("metrics.tls", c.Metrics.TLS)
	}
	for i := range c.Fencing {
		r.devices(&c.Fencing[i])
	}
	for i := range c.Groups {
		before := len(d.wrongs)
		r.group(&c.Groups[i])
		if o.Apart != nil && len(d.wrongs) > before {
			o.Apart[c.Groups[i].Name] = slices.Clone(d.wrongs[before:])
			d.wrongs = d.wrongs[:before]
		}
	}
	r.virtualServers()
	for i := range c.Notify {
		r.notify(&c.Notify[i], fmt.Sprintf("notify[%d]", i))
	}
}

// devices reads what is needed to fence a node. Only the other members ever do.
func (r reader) devices(f *Fencing) {
	if !r.config.fences(r.node, *f) {
		return
	}
	for i, level := range f.Levels {
		for j, dev := range level {
			p, before := fmt.Sprintf("fencing.%s.levels[%d][%d]", f.Node, i, j), r.told()
			switch {
			case dev.IPMI != nil:
				p += ".ipmi"
				// IPMI 2.0 §13.28: at most 20 bytes.
				dev.IPMI.Password = r.password(p, dev.IPMI.PasswordFile, dev.IPMI.PasswordEnv, 20)
				dev.IPMI.Key = r.key(p+".kg_file", dev.IPMI.KeyFile)
			case dev.Redfish != nil:
				p += ".redfish"
				dev.Redfish.Password = r.password(p, dev.Redfish.PasswordFile, dev.Redfish.PasswordEnv, 1024)
				dev.Redfish.CA = r.present(p+".ca_file", dev.Redfish.CAFile)
			case dev.Agent != nil:
				r.agent(p+".agent", dev.Agent)
			case dev.Webhook != nil:
				p += ".webhook"
				dev.Webhook.Headers = r.headers(p+".headers_file", dev.Webhook.HeadersFile)
				dev.Webhook.CA = r.present(p+".ca_file", dev.Webhook.CAFile)
			case dev.Script != nil:
				p += ".script"
				r.program(invocation{key: p + ".path", path: dev.Script.Path, args: dev.Script.Args})
			}
			if dev.Agent == nil && r.o.CheckDevice != nil && r.fine(p, before) {
				r.unfit(p, r.o.CheckDevice(dev))
			}
		}
	}
}

// told is how much was said so far, and fine reports whether nothing is said about a part, since then or before.
func (r reader) told() int { return len(r.wrongs) + len(r.warnings) }

func (r reader) fine(path string, before int) bool { return !r.anyWrong(path) && before == r.told() }

// unfit tells why a part can't be made of what its keys and files say.
func (r reader) unfit(path string, err error) {
	if err == nil {
		return
	}
	if at, ok := errors.AsType[KeyError](err); ok {
		path, err = path+"."+at.Key, at.Err
	}
	p := ProblemOf(r.file, err, problem.FileMistake)
	p.Hint = cmp.Or(p.Hint, "correct it")
	r.note(&r.wrongs, path, p)
}

func (r reader) group(g *Group) {
	if r.node != "" && !g.MayHold(r.node) {
		return
	}
	p := "groups." + g.Name
	r.program(invocation{key: p + ".hooks.promote.path", path: g.Hooks.Promote.Path})
	r.program(invocation{key: p + ".hooks.demote.path", path: g.Hooks.Demote.Path})
	r.program(invocation{key: p + ".hooks.post.path", path: g.Hooks.Post.Path})
	r.checks(g, p+".checks")
	if b := g.Database; b != nil {
		r.program(invocation{key: p + ".database.control", path: b.Control})
		r.user(p+".database.rebuild_command.user", b.RebuildCommand.User)
		r.program(invocation{key: p + ".database.rebuild_command.path", path: b.RebuildCommand.Path, args: b.RebuildCommand.Args, user: b.RebuildCommand.User})
		if t := b.ReplicationTLS; t != nil {
			r.present(p+".database.replication_tls.ca_file", t.CAFile)
			r.present(p+".database.replication_tls.cert_file", t.CertFile)
		}
		if b.PasswordFile != "" || b.PasswordEnv != "" {
			b.Password = r.password(p+".database", b.PasswordFile, b.PasswordEnv, 1024)
		}
	}
	for i := range g.Instances {
		r.link(fmt.Sprintf("%s.instances[%d].interface", p, i), g.Instances[i].Interface[r.node])
		if a := g.Instances[i].Auth; a != nil {
			a.Password = r.sent(fmt.Sprintf("%s.instances[%d].auth", p, i), a)
		}
	}
}

// password reads a secret from its file or its variable.
func (r reader) password(path, file, env string, longest int) Secret {
	var text string
	switch {
	case file != "":
		path += ".password_file"
		b, ok := r.private(path, file)
		if !ok {
			return Secret{}
		}
		text = strings.TrimRight(string(b), "\r\n")
	case env != "":
		path += ".password_env"
		v, ok := r.variable(path, env)
		if !ok {
			return Secret{}
		}
		text = v
	default:
		return Secret{} // told before
	}
	return r.secret(path, "the password", text, longest)
}

// vrrpPassword is how many bytes of a password are in an advert (RFC 2338 section 5.3.6.2).
const vrrpPassword = 8

// sent reads a password of VRRP. Generated ones are longer than an advert has room for: keepalived sends the beginning, and so does
// package vrrp.
func (r reader) sent(path string, a *Auth) Secret {
	p := r.password(path, a.PasswordFile, a.PasswordEnv, 1024)
	if len(p.Reveal()) > vrrpPassword {
		r.doubt(path, fmt.Sprintf("the password has more than %d bytes, and the first %d are sent, as keepalived does", vrrpPassword, vrrpPassword),
			"leave it, or shorten it to them on every router")
	}
	return p
}

// key reads the K_g of a BMC, 20 bytes that may stand there as 40 hexadecimal digits after 0x.
func (r reader) key(path, file string) Secret {
	if file == "" {
		return Secret{}
	}
	b, ok := r.private(path, file)
	if !ok {
		return Secret{}
	}
	return r.secret(path, "the K_g", strings.TrimRight(string(b), "\r\n"), 42)
}

// variable reads a variable of the environment.
func (r reader) variable(path, env string) (string, bool) {
	v, ok := r.o.Kept.variable(env)
	if !ok {
		v, ok = os.LookupEnv(env)
	}
	if !ok {
		r.report(path, "the variable is not set", "set it in the daemon's environment")
		return "", false
	}
	r.o.Read.addVariable(env, v)
	return v, true
}

// secret looks at a secret that was read; name is what messages call it.
func (r reader) secret(path, name, text string, longest int) Secret {
	seen, odd := invisible(text)
	switch {
	case text == "":
		r.report(path, name+" is empty", "write it there")
	case strings.ContainsAny(text, "\r\n\x00"):
		r.report(path, name+" has several lines", "leave only "+name+" there")
	case len(text) > longest:
		r.report(path, fmt.Sprintf("%s has more than %d bytes", name, longest), "shorten it there and on the device")
	case odd:
		r.doubt(path, name+" has "+seen+" in it", "type it anew, unless it is meant")
	case strings.Trim(text, " \t") != text:
		r.doubt(path, name+" begins or ends with a blank", "remove it, unless it is meant")
	case quoted(text):
		r.doubt(path, name+" stands in quotes, which are part of it", "remove them, unless they are meant")
	}
	return NewSecret(text)
}

// agent reads an agent's secrets, and has the agent look at all its options.
func (r reader) agent(path string, a *Agent) {
	before := len(r.wrongs) + len(r.warnings)
	a.Secrets = map[string]Secret{}
	if a.PasswordFile != "" || a.PasswordEnv != "" {
		a.Secrets["password"] = r.password(path, a.PasswordFile, a.PasswordEnv, 1024)
	}
	for _, option := range slices.Sorted(maps.Keys(a.SecretFiles)) {
		at := path + ".secret_files." + option
		if b, ok := r.private(at, a.SecretFiles[option]); ok {
			a.Secrets[option] = r.secret(at, "the password", strings.TrimRight(string(b), "\r\n"), 1024)
		}
	}
	a.Variables = map[string]Secret{}
	for _, name := range slices.Sorted(maps.Keys(a.EnvironmentFiles)) {
		at := path + ".environment_files." + name
		if b, ok := r.private(at, a.EnvironmentFiles[name]); ok {
			a.Variables[name] = r.secret(at, "the password", strings.TrimRight(string(b), "\r\n"), 4096)
		}
	}
	if r.o.CheckAgent == nil || a.Name == "" || r.anyWrong(path) || before < len(r.wrongs)+len(r.warnings) {
		return
	}
	for _, p := range r.o.CheckAgent(*a) {
		at, say := path+".options."+p.Option, r.wrong
		switch {
		case p.Option == "":
			at, say = path+".name", r.report
		case r.mentions(path + ".secret_files." + p.Option):
			at = path + ".secret_files." + p.Option
		case p.Option == "password" && !r.mentions(at):
			at = path + ".password_file"
		}
		if p.Doubt {
			say = r.doubt
		}
		if near, ok := nearest(p.Option, p.Known); ok {
			p.Hint = "did you mean " + near + "?"
		}
		say(at, p.What, p.Hint)
	}
}

// headers reads lines "Name: value"; empty ones and those that begin with # are passed over.
func (r reader) headers(path, file string) []Header {
	b, ok := r.private(path, file)
	if !ok {
		return nil
	}
	var hs []Header
	for i, line := range strings.Split(string(b), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || !token(name) || strings.ContainsFunc(value, func(c rune) bool { return c < ' ' && c != '\t' || c == '\x7f' }) {
			r.report(path, fmt.Sprintf("line %d of the file is not a header", i+1), "write Name: value")
			continue
		}
		hs = append(hs, Header{Name: name, Value: NewSecret(strings.TrimSpace(value))})
	}
	if len(hs) == 0 {
		r.report(path, "the file has no header", "write Name: value, or remove the key")
	}
	return hs
}

// token reports whether a text is the name of a header (RFC 9110 §5.6.2).
func token(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool {
		return c <= ' ' || c > '~' || strings.ContainsRune("\"(),/:;<=>?@[\\]{}", c)
	})
}

// private reads a file that nobody else may read.
func (r reader) private(path, file string) ([]byte, bool) {
	b, mode, ok := r.read(path, file)
	if ok && mode.Perm()&0o007 != 0 {
		what := fmt.Sprintf("every user of the machine may use the file (%04o)", mode.Perm())
		r.refused(path, problem.PathExposed, problem.OfPath(problem.PathExposed, what, file, "chmod", "o="))
	}
	return b, ok
}

// present reads a file that is no secret; nil when there is none to speak of.
func (r reader) present(path, file string) []byte {
	b, _, _ := r.read(path, file)
	return b
}

// link makes sure that an interface is there.
func (r reader) link(path, name string) {
	if at := path + "." + r.node; r.mentions(at) {
		path = at
	}
	if r.machine.Interface != nil && name != "" && !r.anyWrong(path) {
		if _, asked := r.links[name]; !asked {
			r.links[name] = r.machine.Interface(name)
		}
		r.refused(path, problem.InterfaceMissing, r.links[name])
	}
}

// user makes sure that a program's user is there.
func (r reader) user(path, user string) {
	if !r.anyWrong(path) {
		r.refused(path, problem.UserMissing, r.there(user))
	}
}

// there is nil for a user of this machine, and for the daemon's.
func (r reader) there(user string) error {
	if user == "" || r.machine.User == nil {
		return nil
	}
	return r.machine.User(user)
}

// report notes that something which the file names can't be used.
func (r reader) report(path, what, hint string) {
	r.note(r.faults, path, Problem{Code: problem.PathUnusable, What: what, Hint: hint})
}

// refused notes an error, if there is one. It gets the code unless it carries its own.
func (r reader) refused(path string, code problem.Code, err error) {
	if err != nil {
		r.note(r.faults, path, ProblemOf(r.file, err, code))
	}
}

// read reads a file, and reports false when there is none to speak of.
func (r reader) read(path, file string) ([]byte, fs.FileMode, bool) {
	if file == "" || r.anyWrong(path) {
		return nil, 0, false
	}
	if b, kept := r.o.Kept.file(file); kept {
		r.o.Read.addFile(file, b)
		return b, 0o600, true
	}
	info, err := os.Stat(file) // before opening: a pipe would block
	switch {
	case err != nil:
		r.report(path, reason(err), remedy(err, "put the file there, or correct the path"))
		return nil, 0, false
	case !info.Mode().IsRegular():
		r.report(path, "is not a regular file", "correct the path")
		return nil, 0, false
	case info.Size() > maxSecret:
		r.report(path, fmt.Sprintf("the file has %d bytes, more than %d", info.Size(), maxSecret), "correct the path")
		return nil, 0, false
	}
	f, err := os.Open(file)
	if err != nil {
		r.report(path, reason(err), remedy(err, "see the file"))
		return nil, 0, false
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxSecret))
	if err != nil {
		r.report(path, reason(err), "see the file")
		return nil, 0, false
	}
	b = slices.Clip(input.Decoded(b))
	if r.machine.File != nil {
		r.refused(path, problem.PathExposed, r.machine.File(file))
	}
	r.o.Read.addFile(file, b)
	return b, info.Mode(), true
}

// remedy is what to do about a file that can't be read: another thing where this user may not.
func remedy(err error, otherwise string) string {
	if errors.Is(err, fs.ErrPermission) {
		return "run this as root, or let the daemon's user read it"
	}
	return otherwise
}

// reason is an error of the file system without the path, which the key tells.
func reason(err error) string {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err.Error()
	}
	return err.Error()
}

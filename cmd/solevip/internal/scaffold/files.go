package scaffold

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
)

const authorityDir = clusterdir.Authority

var (
	plainYAML   = regexp.MustCompile(`^([A-Za-z/][\w./-]*|\d+(\.\d+){3}(/\d+)?)$`)
	yamlKeyword = regexp.MustCompile(`(?i)^(null|true|false|yes|no|on|off|y|n)$`)
)

// yamlText quotes a text unless YAML is certain to read it as it stands.
func yamlText(text string) string {
	if plainYAML.MatchString(text) && !yamlKeyword.MatchString(text) {
		return text
	}
	return strconv.Quote(text)
}

// render returns the configuration for nodes that keep their files in dir.
func (s *setup) render(dir string) []byte {
	var b bytes.Buffer
	file := func(name string) string { return yamlText(filepath.Join(dir, name)) }
	fmt.Fprintf(&b, `# The same file goes to every node. After a change, run: solevip apply DIRECTORY
# All keys are in /usr/share/doc/solevip/docs/configuration.md.
cluster:
  name: %s
  tls:
    ca: %s
    cert: %s
    key: %s
  nodes:  # by host name
`, yamlText(s.Cluster), file("ca.crt"), file("{node}.crt"), file("{node}.key"))
	for _, n := range s.Members {
		fmt.Fprintf(&b, "    %s: {address: %s}\n", yamlText(n.Name), yamlText(n.Address))
	}
	for _, n := range s.Arbiters {
		fmt.Fprintf(&b, "    %s: {address: %s, role: arbiter}\n", yamlText(n.Name), yamlText(n.Address))
	}
	if s.plan.watchdog != "" {
		fmt.Fprintf(&b, "  watchdog: {device: %s}  # the time-out is half the ttl\n", yamlText(s.plan.watchdog))
	}
	s.ledger.render(&b, s.ttl, file)
	b.WriteString(`
metrics:
  listen: 127.0.0.1:9420  # status page and Prometheus metrics
`)
	s.plan.render(&b, s.Members, file)
	if s.imported != nil {
		protection := bytes.NewBufferString("    protection: " + string(s.Protection) + "\n")
		s.renderAccept(protection)
		fmt.Fprintf(&b, "\n%s", s.imported.Sections(strings.TrimSuffix(protection.String(), "\n"), file))
	} else if !s.ledger.arbitersOnly {
		s.renderGroup(&b, file)
	}
	return b.Bytes()
}

func (s *setup) renderGroup(b *bytes.Buffer, file func(string) string) {
	fmt.Fprintf(b, `
groups:
  %s:
    protection: %s
`, yamlText(s.Group), s.Protection)
	s.renderAccept(b)
	b.WriteString("    priority:\n")
	for rank, n := range s.Members {
		fmt.Fprintf(b, "      %s: %d\n", yamlText(n.Name), 200-200*rank/len(s.Members))
	}
	addresses := yamlText(s.VIP.String())
	if s.VIP.Addr().Is6() {
		addresses = fmt.Sprintf(`"fe80::5e:%d/64", %s`, s.VRID, addresses)
	}
	if s.VIP.IsValid() {
		fmt.Fprintf(b, "    instances:\n      - interface: %s\n        vrid: %d\n        addresses: [%s]\n", yamlText(s.Interface), s.VRID, addresses)
	}
	if s.nodePort != 0 {
		fmt.Fprintf(b, "    node_port: %d  # for clients; open only on the primary\n", s.nodePort)
	}
	if value := s.Database.Name; value != "" {
		if len(s.async) > 0 {
			value += `, async: ["` + strings.Join(s.async, `", "`) + `"]`
		}
		if len(s.databasePassword) > 0 {
			value += ", password_file: " + file(databasePassword)
		}
		if value != s.Database.Name {
			value = "{kind: " + value + "}"
		}
		fmt.Fprintf(b, "    database: %s  # see docs/databases.md\n", value)
		return
	}
	b.WriteString(`    # To move the service with the VIP, add a database (docs/databases.md), or
    # list its parts in the order of their start (docs/services.md):
    # services:
`)
	if s.Protection == config.ProtectFence && !s.acceptsWatchdog() {
		b.WriteString("    #   - mount: {device: /dev/disk/by-label/data, path: /srv/data}\n")
	}
	b.WriteString("    #   - addresses\n    #   - unit: nginx.service\n")
}

func (s *setup) renderAccept(b *bytes.Buffer) {
	var accept []string
	if s.acceptsWatchdog() {
		accept = []string{"released, power-off-verified, operator-attested, new-boot-physical, watchdog-assumed"}
	}
	if len(accept) > 0 && !s.acceptsDetached {
		fmt.Fprintf(b, "    accept: [%s]  # what counts as fencing\n", strings.Join(accept, ", "))
	}
	if s.fencesDatabase() {
		line := "accept: [" + strings.Join(append(accept, standbyDetached), ", ") + "]"
		if !s.acceptsDetached {
			line = "# " + line + "  # in place of any other accept"
		}
		fmt.Fprintf(b, "    # %s\n    %s\n", strings.ReplaceAll(detachedTradeOff, "\n", "\n    # "), line)
	}
}

func existsAlready(dir string) error {
	return hint.With(fmt.Errorf("%s exists already; nothing was written", dir), "name a new directory with --dir")
}

// write makes a new directory with the files of all nodes, and checks them. After an error nothing
// is left of it.
func (s *setup) write(ctx context.Context, dir string) (_ *config.Config, err error) {
	conf, err := config.Parse("solevip.yaml", s.render(perm.ConfigDir), config.Options{})
	if err != nil {
		return nil, err
	}
	// Clients' timeouts must outlast the ttl, so a machine counts as virtual unless it is known not to be.
	conf = config.WithDefaultTTL(conf, config.DefaultTTL(conf, func(string) bool { return s.machines != physical }))
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil, existsAlready(dir)
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir), s.ledger.removeIssued())
		}
	}()
	if err := os.WriteFile(filepath.Join(dir, configName), s.render(perm.ConfigDir), 0o600); err != nil {
		return nil, err
	}
	authority := filepath.Join(dir, authorityDir)
	if _, err := cert.Init(authority, s.Cluster); err != nil {
		return nil, err
	}
	for _, n := range s.Nodes() {
		own := filepath.Join(dir, n.Name)
		if err := s.writeNode(own, authority, n.Name); err != nil {
			return nil, err
		}
		o := checkOptions(ctx, s.agents)
		o.Node, o.Machine.Certificate = n.Name, certs.Validator(n.Name)
		if s.imported != nil { // keepalived's scripts are only on the routers
			o.Files = config.WarnFiles
		}
		checked, err := config.Parse("solevip.yaml", s.render(own), o)
		if err != nil {
			return nil, err
		}
		for _, w := range checked.Warnings {
			if w.Section == "fencing" && !slices.ContainsFunc(conf.Warnings, func(known config.Problem) bool { return known.What == w.What }) {
				conf.Warnings = append(conf.Warnings, w)
			}
		}
	}
	if s.nodePort != 0 {
		err = os.WriteFile(filepath.Join(dir, haproxyFile), s.renderHAProxy(conf.Ledger.TTL), 0o644)
	}
	return &conf, err
}

// writeNode writes what belongs in a node's /etc/solevip. A node gets only the secrets that it uses.
func (s *setup) writeNode(dir, authority, node string) error {
	issued, err := cert.Issue(authority, node)
	if err != nil {
		return err
	}
	files := map[string][]byte{}
	for _, path := range []string{issued.CA, issued.Cert, issued.Key} {
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			return err
		}
	}
	if err := s.ledger.addFiles(files, s.sources, s.Cluster, node); err != nil {
		return err
	}
	modes := map[string]fs.FileMode{}
	if indexOf(s.Members, node) >= 0 {
		if s.imported != nil {
			maps.Copy(files, s.imported.Passwords(node))
		}
		if len(s.databasePassword) > 0 {
			files[databasePassword] = s.databasePassword
		}
		for _, f := range s.plan.filesFor(node) {
			if other, taken := files[f.name]; taken && !bytes.Equal(other, f.content) {
				return hint.With(fmt.Errorf("%s would get two different files named %s", node, f.name), "rename yours")
			}
			files[f.name], modes[f.name] = f.content, f.mode
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, cmp.Or(modes[name], 0o600)); err != nil {
			return err
		}
	}
	return clusterdir.LinkConfig(dir)
}

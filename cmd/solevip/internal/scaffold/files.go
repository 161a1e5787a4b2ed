package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
)

// authorityDir is beside the nodes' directories. Package cert refuses a node of this name.
const authorityDir = "ca"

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
	fmt.Fprintf(&b, `# The same file goes to every node. After a change: systemctl reload solevip, node by node.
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
	if s.Protection == config.ProtectFence {
		b.WriteString("  reconnect_grace: 30s  # after a network outage or a boot, wait this long before fencing a holder\n")
	}
	s.ledger.render(&b, file)
	b.WriteString(`
metrics:
  listen: 127.0.0.1:9420  # status page and Prometheus metrics
`)
	if len(s.BMCs) > 0 {
		b.WriteString("\nfencing:  # how to power off each member\n")
	}
	for _, n := range s.BMCs {
		fmt.Fprintf(&b, `  %s:
    then: on  # power it on again after the failover
    levels:
      - - ipmi: {address: %s, username: %s, password_file: %s}
`, yamlText(n.Name), yamlText(n.Address), yamlText(s.BMCUser), file(n.Name+".pass"))
	}
	if !s.ledger.arbitersOnly {
		s.renderGroup(&b)
	}
	return b.Bytes()
}

func (s *setup) renderGroup(b *bytes.Buffer) {
	fmt.Fprintf(b, `
groups:
  %s:
    protection: %s
    priority:
`, yamlText(s.Group), s.Protection)
	for rank, n := range s.Members {
		fmt.Fprintf(b, "      %s: %d\n", yamlText(n.Name), 200-200*rank/len(s.Members))
	}
	addresses := yamlText(s.VIP.String())
	if s.VIP.Addr().Is6() {
		addresses = fmt.Sprintf(`"fe80::5e:%d/64", %s`, s.VRID, addresses)
	}
	fmt.Fprintf(b, `    instances:
      - interface: %s
        vrid: %d
        addresses: [%s]
`, yamlText(s.Interface), s.VRID, addresses)
	if s.Database.Name != "" {
		fmt.Fprintf(b, "    database: %s  # see docs/databases.md\n", s.Database.Name)
		return
	}
	b.WriteString(`    # To move the service with the VIP, add a database (docs/databases.md), or
    # list its parts in the order of their start (docs/services.md):
    # services:
`)
	if config.Protection(s.Protection) == config.ProtectFence {
		b.WriteString("    #   - mount: {device: /dev/disk/by-label/data, path: /srv/data}\n")
	}
	b.WriteString("    #   - addresses\n    #   - unit: nginx.service\n")
}

// write makes a new directory with the files of all nodes, and checks them. After an error nothing
// is left of it.
func (s *setup) write(dir string) (warnings []config.Problem, err error) {
	conf, err := config.Parse("solevip.yaml", s.render(perm.ConfigDir), config.Options{})
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil, hint.With(fmt.Errorf("%s exists already; nothing was written", dir), "name a new directory with --dir")
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir), s.ledger.removeIssued())
		}
	}()
	authority := filepath.Join(dir, authorityDir)
	if _, err := cert.Init(authority, s.Cluster); err != nil {
		return nil, err
	}
	for _, n := range s.Nodes() {
		own := filepath.Join(dir, n.Name)
		if err := s.writeNode(own, authority, n.Name); err != nil {
			return nil, err
		}
		// This is check --node, without the questions that only the node's own machine can answer.
		o := config.Options{Node: n.Name, Files: config.NeedFiles, CheckDevice: fencing.ValidateDevice, Machine: config.Machine{Certificate: certs.Validator(n.Name)}}
		if _, err := config.Parse("solevip.yaml", s.render(own), o); err != nil {
			return nil, err
		}
	}
	return conf.Warnings, nil
}

// writeNode writes what belongs in a node's /etc/solevip. A node gets only the secrets that it uses.
func (s *setup) writeNode(dir, authority, node string) error {
	issued, err := cert.Issue(authority, node)
	if err != nil {
		return err
	}
	files := map[string][]byte{filepath.Base(app.DefaultConfig): s.render(perm.ConfigDir)}
	for _, path := range []string{issued.CA, issued.Cert, issued.Key} {
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			return err
		}
	}
	if err := s.ledger.addFiles(files, s.Cluster, node); err != nil {
		return err
	}
	for target, password := range s.passwords {
		if _, member := s.passwords[node]; member && target != node {
			files[target+".pass"] = password
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

package main

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"text/template"

	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/config"
)

//go:embed init.yaml.tmpl
var initTemplate string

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

// render is the configuration for nodes that have their files in a directory.
func (s *setup) render(dir string) []byte {
	t := template.Must(template.New("init").Funcs(template.FuncMap{
		"text":     yamlText,
		"file":     func(name string) string { return yamlText(filepath.Join(dir, name)) },
		"priority": func(rank int) int { return 200 - 200*rank/len(s.Members) },
	}).Parse(initTemplate))
	var b bytes.Buffer
	if err := t.Execute(&b, s); err != nil {
		panic(err) // the template is constant
	}
	return b.Bytes()
}

// write makes a new directory with the files of all nodes, and checks them. After an error nothing
// is left of it.
func (s *setup) write(dir string) (warnings []config.Problem, err error) {
	conf, err := config.Parse("solevip.yaml", s.render(ownDir), config.Options{})
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil, hint{fmt.Errorf("%s exists already; nothing was written", dir), "name a new directory with --dir"}
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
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
		o := config.Options{Node: n.Name, Files: config.NeedFiles, CheckDevice: checkDevice, Machine: config.Machine{Certificate: machine(n.Name).Certificate}}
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
	files := map[string][]byte{filepath.Base(defaultConfig): s.render(ownDir)}
	for _, path := range []string{issued.CA, issued.Cert, issued.Key} {
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			return err
		}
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

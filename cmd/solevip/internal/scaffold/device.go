package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/host/input"
)

// maxFileBytes leaves room for a fence program that is a binary.
const maxFileBytes = 64 << 20

// device is one fence device of one member.
type device struct {
	target string // the member that it switches
	stem   string // begins the names of its secrets and certificates
	fields []field
	files  []nodeFile // for the other members
}

// field is a key of a device. Its value is YAML, or the name of one of the device's files.
type field struct {
	key, value string
	isFile     bool
}

// nodeFile is a file in a node's /etc/solevip.
type nodeFile struct {
	name    string
	content []byte
	mode    fs.FileMode
}

// sources reads the user's files. It keeps the content of a pipe, which can be read only once.
type sources map[string][]byte

func (s sources) read(path string) (content []byte, err error) {
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(path, "~/") { // no shell expands an answer or a list
		path = home + path[1:]
	}
	if content, known := s[path]; known {
		return content, nil
	}
	if content, err = input.Read(path, maxFileBytes); err == nil && input.IsSpecial(path) {
		s[path] = content
	}
	return content, err
}

// set applies the value of a setting.
func (d *device) set(st setting, value string, from sources) error {
	switch st.form {
	case formMethod:
		value = strings.ToUpper(value)
		fallthrough
	case formWord, formText, formBody, formBMC:
		d.fields = append(d.fields, field{key: st.key, value: yamlText(value)})
	case formArguments:
		words, err := splitWords(value, false)
		d.fields = append(d.fields, field{key: st.key, value: yamlList(words)})
		return err
	case formOptions, formFiles, formSecretFiles:
		items, err := splitWords(value, true)
		for _, item := range items {
			err = errors.Join(err, d.addItem(st, item, from))
		}
		return err
	default:
		return d.copyFile(st, value, from)
	}
	return nil
}

func (d *device) addItem(st setting, item string, from sources) error {
	if st.form == formFiles {
		return d.copyFile(st, item, from)
	}
	name, value, found := strings.Cut(item, "=")
	if !found || !plainName.MatchString(name) {
		return errors.New("write NAME=VALUE,NAME=VALUE, with quotes around a value that has a blank or a comma")
	}
	if st.key += "." + name; st.form == formOptions {
		st.form = formText
		return d.set(st, value, from)
	}
	return d.copyFile(st, value, from)
}

func (d *device) copyFile(st setting, path string, from sources) error {
	content, err := from.read(path)
	if err != nil {
		return err
	}
	return d.addFile(st, filepath.Base(path), content)
}

// addFile installs a file. Only a program and the files that it opens itself keep their names.
func (d *device) addFile(st setting, name string, content []byte) error {
	text, err := input.Decode(content)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	f := nodeFile{name, text, 0o600}
	switch st.form {
	case formPassword:
		f.name = d.stem + ".pass"
	case formHeaders:
		f.name = d.stem + ".headers"
	case formAuthority:
		if !bytes.Contains(f.content, []byte("BEGIN CERTIFICATE")) {
			return fmt.Errorf("%s has no certificate in PEM form", name)
		}
		f.name = d.stem + "-ca.pem"
	case formSecretFiles:
		f.name = d.stem + filepath.Ext(st.key) + ".secret"
	default:
		switch {
		case !plainName.MatchString(name): // scp DIR/* would skip a name that begins with a dot
			return fmt.Errorf("rename %q: begin with a letter or digit, and use only those, dots, hyphens and underscores", name)
		case bytes.HasPrefix(f.content, []byte("#!")):
			f.content, f.mode = bytes.ReplaceAll(f.content, []byte("\r\n"), []byte("\n")), 0o700
		case bytes.HasPrefix(content, []byte("\x7fELF")):
			f.content, f.mode = content, 0o700
		case st.form == formProgram:
			return fmt.Errorf("%s does not begin with #! and an interpreter, such as #!/bin/sh", name)
		default:
			f.content = content
		}
	}
	d.files = append(d.files, f)
	if st.key != "" {
		d.fields = append(d.fields, field{key: st.key, value: f.name, isFile: true})
	}
	return nil
}

// entries returns the YAML of each key below a prefix. The function file returns a file's path.
func (d *device) entries(prefix string, file func(string) string) (entries []string) {
	for _, f := range d.fields {
		key, below := strings.CutPrefix(f.key, prefix)
		if f.isFile {
			f.value = file(f.value)
		}
		if section, _, nested := strings.Cut(key, "."); nested && prefix == "" {
			key, f.value = section, "{"+strings.Join(d.entries(section+".", file), ", ")+"}"
		}
		if entry := key + ": " + f.value; below && !slices.Contains(entries, entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}

func (d *device) render(kind string, file func(string) string) string {
	entries := d.entries("", file)
	if kind == "ipmi" {
		return "ipmi: {" + strings.Join(entries, ", ") + "}"
	}
	return strings.Join(append([]string{kind + ":"}, entries...), "\n            ")
}

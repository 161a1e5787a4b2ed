package files

// Contents holds what files and variables contained when they were read. Most of it is secret, so
// it must not be printed. A nil *Contents is empty and ignores additions.
type Contents struct {
	Files     map[string][]byte // by path
	Variables map[string]string
}

func (t *Contents) file(path string) ([]byte, bool) {
	if t == nil {
		return nil, false
	}
	b, ok := t.Files[path]
	return b, ok
}

func (t *Contents) variable(name string) (string, bool) {
	if t == nil {
		return "", false
	}
	v, ok := t.Variables[name]
	return v, ok
}

func (t *Contents) addFile(path string, b []byte) {
	if t == nil {
		return
	}
	if t.Files == nil {
		t.Files = map[string][]byte{}
	}
	t.Files[path] = b
}

func (t *Contents) addVariable(name, v string) {
	if t == nil {
		return
	}
	if t.Variables == nil {
		t.Variables = map[string]string{}
	}
	t.Variables[name] = v
}

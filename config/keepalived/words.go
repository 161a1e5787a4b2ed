package keepalived

import (
	"path/filepath"
	"slices"
	"strings"
)

// keepalived starts programs by execve, without a shell. It cuts the line into words, of which the first after the keyword is the
// program with its arguments, in quotes, and what follows is a user. That word is cut once more.

// escapes are the characters that a letter after a backslash stands for; any other character stands for itself.
var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'E': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// cutWords cuts a text at blanks that stand in no quotes; ok is false when a quote or an escape has no end. Escapes are filled in, or else
// stay for the second time.
func cutWords(s string, fill bool) (words []string, ok bool) {
	var word strings.Builder
	var quote byte
	open := false
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '\\':
			if i+1 == len(s) {
				return nil, false
			}
			open = true
			if i++; !fill {
				word.WriteString(s[i-1 : i+1])
				continue
			}
			var n int
			c, n = escaped(s[i:])
			word.WriteByte(c)
			i += n - 1
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word.WriteByte(c)
		case c == '"' || c == '\'':
			quote, open = c, true
		case c == ' ' || c == '\t':
			if open {
				words = append(words, word.String())
				word.Reset()
			}
			open = false
		default:
			word.WriteByte(c)
			open = true
		}
	}
	if open {
		words = append(words, word.String())
	}
	return words, quote == 0
}

// escaped is the character that an escape stands for, and how many are written after its backslash.
func escaped(s string) (c byte, n int) {
	digits := func(from, most int, base byte) (c byte, n int) {
		for n = from; n < len(s) && n < from+most; n++ {
			d := strings.IndexByte("0123456789abcdef", lowerCase(s[n]))
			if d < 0 || byte(d) >= base {
				break
			}
			c = c*base + byte(d)
		}
		return c, n
	}
	if s[0] == 'x' {
		if c, n := digits(1, 2, 16); n > 1 {
			return c, n
		}
	}
	if c, n := digits(0, 3, 8); n > 0 {
		return c, n
	}
	if s[0] == 'c' && len(s) > 1 {
		return s[1] & 0x1f, 2
	}
	if c, known := escapes[s[0]]; known {
		return c, 1
	}
	return s[0], 1
}

func lowerCase(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// command is a program as keepalived starts it.
type command struct {
	words []string // the program and its arguments; none: keepalived can't read the line, and ignores it
	user  []string // what follows: a user and a group
	// escapes means that keepalived 2.3.2 and later read other words.
	escapes bool
}

// commandOf reads the program of a statement.
func commandOf(s statement) command {
	read := func(fill bool) (c command) {
		all, ok := cutWords(s.raw, fill)
		if !ok || len(all) < 2 {
			return c
		}
		if c.words, ok = cutWords(all[1], true); !ok {
			c.words = nil
		}
		c.user = all[2:]
		return c
	}
	c := read(true)
	c.escapes = !slices.Equal(c.words, read(false).words)
	return c
}

// said is the command as it stands in the file.
func (c command) said() string { return strings.Join(c.words, " ") }

// program is what solevip starts; why says what keeps it from that. A name without a directory is searched for in PATH, as by
// keepalived; a relative one begins at the daemon's directory.
func (c command) program() (path string, args []string, why string) {
	if len(c.words) == 0 || c.words[0] == "" {
		return "", nil, "keepalived finds no program in it, and ignores it"
	}
	for _, w := range c.words {
		if clean(w) != w {
			return "", nil, "an argument has a control character, which solevip's configuration can't hold: put the command into a script"
		}
	}
	path, args = c.words[0], c.words[1:]
	switch {
	case strings.HasPrefix(path, "/"):
	case strings.Contains(path, "/"):
		path = filepath.Join("/", path)
	case strings.Contains(path, "="):
		return "", nil, "the name of the program has a = in it"
	default:
		path, args = "/usr/bin/env", c.words
	}
	return path, args, ""
}

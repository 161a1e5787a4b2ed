// Package shell reads the commands of a shell script, well enough to warn of what they do. It runs
// nothing, reads no file, and doesn't follow conditions: a command counts wherever it stands.
package shell

import (
	"regexp"
	"strings"
)

// command is one simple command. Its words have no quotes, and a substitution stays as it is written.
type command struct {
	line  int // from 1
	words []string
	after string // the operator before it, such as | or &&
}

var hereDocument = regexp.MustCompile(`^<<-?[ \t]*\\?['"]?([A-Za-z_]\w*)`)

// scanner cuts a text into commands.
type scanner struct {
	line    int
	all     []command
	now     command
	word    strings.Builder
	inWord  bool
	hereEnd string // ends the here-document that begins on the next line
}

func commandsOf(text string) []command {
	s := scanner{line: 1}
	for text != "" {
		n := s.next(text)
		s.line += strings.Count(text[:n], "\n")
		text = text[n:]
	}
	s.endCommand("")
	return s.all
}

// next takes the beginning of the text, and returns its length.
func (s *scanner) next(text string) int {
	switch c := text[0]; {
	case c == '#' && !s.inWord:
		return lengthUpTo(text, "\n")
	case strings.HasPrefix(text, "\\\n"):
		return 2
	case c == '\\' && len(text) > 1:
		s.add(text[1:2])
		return 2
	case c == '\'', c == '"':
		n := enclosed(text, c, c)
		s.add(strings.TrimSuffix(text[1:n], text[:1]))
		return n
	case c == '`':
		return s.add(text[:enclosed(text, c, c)])
	case strings.HasPrefix(text, "$("):
		return s.add(text[:1+enclosed(text[1:], '(', ')')])
	case strings.HasPrefix(text, "<<<"):
		return s.add(text[:3])
	case strings.HasPrefix(text, "<<"):
		if m := hereDocument.FindStringSubmatch(text); m != nil {
			s.hereEnd = m[1]
		}
		s.endWord()
		return 2
	case c == '\n':
		s.endCommand("")
		return 1 + s.skipHereDocument(text[1:])
	case strings.HasPrefix(text, ">&"), strings.HasPrefix(text, "&>"):
		s.endWord()
		return 2
	case strings.HasPrefix(text, "||"), strings.HasPrefix(text, "&&"), strings.HasPrefix(text, "|&"):
		s.endCommand(strings.Replace(text[:2], "|&", "|", 1))
		return 2
	case strings.IndexByte(";&|()", c) >= 0:
		s.endCommand(strings.Trim(text[:1], "()"))
	case strings.IndexByte(" \t\r<>", c) >= 0:
		s.endWord()
	default:
		s.add(text[:1])
	}
	return 1
}

func (s *scanner) add(part string) int {
	if !s.inWord && len(s.now.words) == 0 {
		s.now.line = s.line
	}
	s.inWord = true
	s.word.WriteString(part)
	return len(part)
}

func (s *scanner) endWord() {
	if s.inWord {
		s.now.words = append(s.now.words, s.word.String())
	}
	s.word.Reset()
	s.inWord = false
}

// endCommand takes "" for a line's end or a parenthesis, across which an operator still applies.
func (s *scanner) endCommand(operator string) {
	if s.endWord(); len(s.now.words) > 0 {
		s.all = append(s.all, s.now)
	} else if operator == "" {
		return
	}
	s.now = command{after: operator}
}

// skipHereDocument returns the length of the one that the text begins with, if one was announced.
func (s *scanner) skipHereDocument(text string) (n int) {
	for line := range strings.Lines(text) {
		if s.hereEnd == "" {
			break
		}
		if n += len(line); strings.TrimSpace(line) == s.hereEnd {
			s.hereEnd = ""
		}
	}
	return n
}

func lengthUpTo(text, end string) int {
	before, _, _ := strings.Cut(text, end)
	return len(before)
}

// enclosed is the length of what the text's first character opens, with its end.
func enclosed(text string, open, end byte) int {
	for i, depth := 1, 1; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && open != '\'':
			i++
		case c == end:
			if depth--; depth == 0 {
				return i + 1
			}
		case c == open:
			depth++
		}
	}
	return len(text)
}

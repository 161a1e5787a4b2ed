// Package remote runs shell scripts as root on another machine, through one login of the system's
// ssh. The machine needs only a POSIX shell, coreutils and flock, and sudo unless the login is root's.
//
// A script that has begun runs to its end, even if the connection breaks.
package remote

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// lineReader works with every login shell. Unlike a plain sh, it reads no further than one line.
const lineReader = `sh -c 'while IFS= read -r line; do eval "$line"; done'`

// marker begins a reply, and so sets it apart from what a login script prints.
const marker = "solevip-reply"

// maxOutput limits what one script may print.
const maxOutput = 128 << 20

//go:embed serve.sh
var serveScript []byte

// Login says how to reach a machine.
type Login struct {
	Host string
	User string // "" leaves the choice to ssh's configuration
	// Scratch is a directory that is made for the connection, and deleted with it. Lock is a file
	// that admits one connection at a time. Only root may be able to write to their parents.
	Scratch, Lock string
	// Patience is how long the machine waits for a sign of life before it ends the connection itself.
	// sshd would notice a lost network only after hours.
	Patience time.Duration
	// AskPassword is called if sudo needs one.
	AskPassword func() (string, error)
}

// Shell is a root shell on a machine. Its methods must not be called concurrently.
type Shell struct {
	host   string
	ssh    *exec.Cmd
	in     io.WriteCloser
	stdout io.Closer
	out    *bufio.Reader // of stdout
	stderr bytes.Buffer  // of ssh; read it only after wait
	wait   func() error

	writing sync.Mutex // keeps a request in one piece
}

// ErrDisconnected says that ssh could not log in, or has ended.
var ErrDisconnected = errors.New("no ssh connection")

// Open logs in. ssh may ask at the terminal for a password, or whether to trust the host.
func Open(ctx context.Context, l Login) (*Shell, error) {
	args := []string{"-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=15"}
	if l.User != "" {
		args = append(args, "-l", l.User)
	}
	s := &Shell{host: l.Host, ssh: exec.Command("ssh", append(args, "--", l.Host, lineReader)...)}
	s.ssh.Stderr, s.ssh.WaitDelay = &s.stderr, time.Second // a shared connection may keep the pipes open
	s.wait = sync.OnceValue(s.ssh.Wait)
	in, errIn := s.ssh.StdinPipe()
	out, errOut := s.ssh.StdoutPipe()
	if err := cmp.Or(errIn, errOut, s.ssh.Start()); err != nil {
		return nil, err
	}
	s.in, s.stdout, s.out = in, out, bufio.NewReader(out)
	defer context.AfterFunc(ctx, s.kill)()
	if err := s.serve(l); err != nil {
		s.Close()
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return s, nil
}

func (s *Shell) serve(l Login) error {
	if err := s.becomeRoot(l.AskPassword); err != nil {
		return err
	}
	s.send(problem.Command("export", "scratch="+l.Scratch, "lock="+l.Lock))
	s.send(fmt.Sprint("patience=", int(l.Patience.Seconds())))
	s.send(`eval "$(echo ` + base64.StdEncoding.EncodeToString(serveScript) + ` | base64 -d)"`)
	reply, err := s.readReply()
	if reply == "locked" {
		return fmt.Errorf("another solevip apply is working on %s", s.host)
	}
	if err == nil {
		go s.keepAlive(l.Patience / 4)
	}
	return err
}

// keepAlive ends with the connection. Its lines may wait behind a script, which counts as life too.
func (s *Shell) keepAlive(every time.Duration) {
	for err := error(nil); err == nil; {
		time.Sleep(every)
		err = s.write([]byte("live\n"))
	}
}

func (s *Shell) write(parts ...[]byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	for _, part := range parts {
		if _, err := s.in.Write(part); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shell) becomeRoot(askPassword func() (string, error)) error {
	rights, err := s.ask(`if [ "$(id -u)" = 0 ]; then echo root; elif ! command -v sudo >/dev/null; then echo none; ` +
		`elif sudo -n sh -c : </dev/null 2>/dev/null; then echo sudo; else echo password; fi`)
	switch {
	case err != nil:
		return err
	case rights == "none":
		return fmt.Errorf("the login on %s is not root's, and the machine has no sudo", s.host)
	case rights == "sudo":
		s.send("exec sudo -n " + lineReader)
	case rights == "password":
		password, err := askPassword()
		if err != nil {
			return fmt.Errorf("sudo on %s needs a password: %w", s.host, err)
		}
		// printf is built in, so the password is in no list of processes.
		refusal, err := s.ask(problem.Command("printf", `%s\n`, password) +
			` | sudo -k -S -p '' sh -c : 2>&1 || echo '(failed)'`)
		if err != nil {
			return err
		}
		if refusal, failed := strings.CutSuffix(refusal, "(failed)"); failed { // sudo may also warn
			return fmt.Errorf("sudo on %s: %s", s.host, refusal)
		}
		s.send("exec sudo -k -S -p '' " + lineReader + "\n" + password)
	}
	return nil
}

// send ignores errors, because the next read reports a broken connection with ssh's own words.
func (s *Shell) send(line string) { _ = s.write([]byte(line + "\n")) }

// ask returns the output of a command of one line, as one line.
func (s *Shell) ask(command string) (string, error) {
	s.send(`printf '\n%s %s\n' ` + marker + ` "$({ ` + command + `; } | tr '\n' ' ')"`)
	return s.readReply()
}

func (s *Shell) readReply() (string, error) {
	for {
		line, err := s.out.ReadString('\n')
		if err != nil {
			return "", s.explainEnd()
		}
		if reply, found := strings.CutPrefix(line, marker); found {
			return strings.TrimSpace(reply), nil
		}
	}
}

func (s *Shell) explainEnd() error {
	s.Close()
	why := cmp.Or(strings.TrimSpace(s.stderr.String()), "ssh has ended")
	return fmt.Errorf("%w to %s: %s", ErrDisconnected, s.host, why)
}

// Failure is the error of a script that has exited with another code than 0.
type Failure struct {
	Host   string
	Code   int
	Stderr string
}

func (f Failure) Error() string {
	return fmt.Sprintf("on %s: %s", f.Host, cmp.Or(f.Stderr, fmt.Sprint("exit code ", f.Code)))
}

// Run runs a script with "sh -e", and returns its output, also after a [Failure]. The end of ctx
// ends the connection.
//
// The script finds [Login.Scratch] in $scratch. If it leaves a script $scratch/undo there, that runs
// when the connection ends.
func (s *Shell) Run(ctx context.Context, script string, input []byte) ([]byte, error) {
	defer context.AfterFunc(ctx, s.kill)()
	_ = s.write(fmt.Appendln(nil, "run", len(script), len(input)), []byte(script), input) // as in send
	reply, err := s.readReply()
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	var code, stdout, stderr uint32
	if _, err := fmt.Sscan(reply, &code, &stdout, &stderr); err != nil || max(stdout, stderr) > maxOutput {
		s.kill()
		return nil, fmt.Errorf("unexpected reply from %s: %q", s.host, reply)
	}
	both := make([]byte, stdout+stderr)
	if _, err := io.ReadFull(s.out, both); err != nil {
		return nil, cmp.Or(context.Cause(ctx), s.explainEnd())
	}
	if code != 0 {
		err = Failure{s.host, int(code), string(bytes.TrimSpace(both[stdout:]))}
	}
	return both[:stdout], err
}

// kill also closes the pipes, because ssh may have passed them to the master of a shared connection.
func (s *Shell) kill() {
	_ = s.ssh.Process.Kill() // it may have ended
	s.in.Close()
	s.stdout.Close()
}

// Close ends the connection, and waits for the script undo. It may be called again.
func (s *Shell) Close() {
	const patience = time.Minute
	defer time.AfterFunc(patience, s.kill).Stop()
	s.in.Close()
	_ = s.wait() // a script's failure was reported by Run
}

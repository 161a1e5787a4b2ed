package readers

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func answer(text string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
}

// fetch requests a page as a user. Nil is the user who runs the tests.
func fetch(t *testing.T, as *syscall.Credential) string {
	t.Helper()
	need.Programs(t, "bash")
	server := httptest.NewServer(Choose(answer("whole"), answer("limited")))
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	const request = `exec 3<>/dev/tcp/$0/$1; printf 'GET / HTTP/1.0\r\n\r\n' >&3; cat <&3`
	client := exec.Command("bash", "-c", request, host, port)
	client.Dir, client.SysProcAttr = "/", &syscall.SysProcAttr{Credential: as}
	out, err := client.Output()
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(out), "\r\n\r\n")
	return body
}

func TestTheDaemonsUserReadsEverything(t *testing.T) {
	if got := fetch(t, nil); got != "whole" {
		t.Errorf("got the %s status", got)
	}
}

func TestAnotherUserIsLimited(t *testing.T) {
	need.OtherUsers(t)
	const nobody = 65534
	if got := fetch(t, &syscall.Credential{Uid: nobody, Gid: nobody}); got != "limited" {
		t.Errorf("got the %s status", got)
	}
}

func TestAnUnknownClientIsLimited(t *testing.T) {
	w := httptest.NewRecorder()
	Choose(answer("whole"), answer("limited")).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	if got := w.Body.String(); got != "limited" {
		t.Errorf("got the %s status", got)
	}
}

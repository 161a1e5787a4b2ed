package mail

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/daemon/notify"
)

// TestServerThatRepeatsTheLogin: some do, as they were sent it, and what a mail failed of is in the log and on the status page.
func TestServerThatRepeatsTheLogin(t *testing.T) {
	const username, password = "solevip", "MailSecr3t-D4"
	for _, mechanism := range []string{"PLAIN", "LOGIN"} {
		t.Run(mechanism, func(t *testing.T) {
			web := httptest.NewUnstartedServer(nil)
			web.StartTLS()
			defer web.Close()
			l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: web.TLS.Certificates})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			go repeating(l, mechanism)
			err = deliver(t, Options{
				Server: l.Addr().String(), Encryption: Implicit, CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}),
				From: "a@b.example", To: "c@d.example", Username: username, Password: password, HELO: "db1", Timeout: time.Minute,
			})
			if !errors.Is(err, notify.ErrRefused) || !strings.Contains(err.Error(), "no user *** sent as ***") {
				t.Fatalf("got %v", err)
			}
			for _, secret := range []string{password, base64.StdEncoding.EncodeToString([]byte(password)), "AG"} {
				if strings.Contains(err.Error(), secret) {
					t.Errorf("%s is in it: %v", secret, err)
				}
			}
		})
	}
}

// repeating is a server that refuses one login and says what it was.
func repeating(l net.Listener, mechanism string) {
	c, err := l.Accept()
	if err != nil {
		return
	}
	defer c.Close()
	lines := bufio.NewScanner(c)
	fmt.Fprint(c, "220 ready\r\n")
	for lines.Scan() {
		switch words := strings.Fields(lines.Text()); {
		case len(words) == 0:
		case words[0] == "EHLO":
			fmt.Fprintf(c, "250-hello\r\n250 AUTH %s\r\n", mechanism)
		case words[0] == "AUTH":
			sent := words[len(words)-1]
			for _, ask := range []string{"VXNlcm5hbWU6", "UGFzc3dvcmQ6"} {
				if mechanism == "LOGIN" {
					fmt.Fprintf(c, "334 %s\r\n", ask)
					lines.Scan()
					sent = lines.Text()
				}
			}
			login, _ := base64.StdEncoding.DecodeString(sent)
			fmt.Fprintf(c, "535 5.7.8 no user %s sent as %s\r\n", login[strings.LastIndexByte(string(login), 0)+1:], sent)
		default:
			fmt.Fprint(c, "250 ok\r\n")
		}
	}
}

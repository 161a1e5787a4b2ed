package web

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestServerWithoutSafeTLSIsCalledThat(t *testing.T) {
	for name, tt := range map[string]struct {
		offers *tls.Config
		want   string // empty: it will do
	}{
		"TLS 1.0":           {&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10}, "nothing newer than TLS 1.1"},
		"RSA key exchange":  {&tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256}}, "only RSA key exchange"},
		"TLS 1.2 otherwise": {&tls.Config{MaxVersion: tls.VersionTLS12}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewUnstartedServer(http.NotFoundHandler())
			s.TLS, s.Config.ErrorLog = tt.offers, log.New(io.Discard, "", 0)
			s.StartTLS()
			defer s.Close()
			c := Client(&tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}, time.Minute, Always)
			defer c.CloseIdleConnections()
			answer, err := c.Get(s.URL)
			if tt.want == "" {
				if err != nil {
					t.Fatal(err)
				}
				answer.Body.Close()
				return
			}
			if err := WithoutURL(err); !errors.Is(err, ErrOldTLS) || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "https://") {
				t.Error(err)
			}
		})
	}
}

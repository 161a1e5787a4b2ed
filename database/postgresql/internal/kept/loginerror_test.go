package kept

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestAFailedLoginNamesItsCauseOnce(t *testing.T) {
	config, err := pgconn.ParseConfig("host=127.0.0.1 sslmode=prefer")
	if err != nil {
		t.Fatal(err)
	}
	cause := errors.New("no route to host")
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, cause }
	_, err = Ordinary(t.Context(), config)
	if !errors.Is(err, cause) || strings.Count(err.Error(), cause.Error()) != 1 || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %q, want one line with one %q", err, cause)
	}
}

package mysqlclients

import (
	"context"
	"errors"
	"testing"
)

// grantTables has the accounts admin, member and plain. Only admin has a privilege of its own.
type grantTables struct{ err error }

func (g grantTables) Rows(_ context.Context, query string, _ ...any) ([]map[string]string, error) {
	if query == sparedQuery {
		return []map[string]string{{"grantee": "'admin'@'10.%'"}}, g.err
	}
	return []map[string]string{
		{"user": "admin", "host": "10.%"}, {"user": "member", "host": "%", "has_role": "1"},
		{"user": "plain", "host": "%"},
	}, nil
}

func TestWhichUsersMaySkipInitConnect(t *testing.T) {
	denied := errors.New("denied")
	for _, tt := range []struct {
		users []string
		err   error
		want  bool
	}{
		{[]string{"plain"}, nil, false},
		{[]string{"plain", "admin"}, nil, true},
		{[]string{"member"}, nil, true},
		{[]string{"plain"}, denied, true},
		{nil, denied, false},
	} {
		if got := MaySkipInitConnect(t.Context(), grantTables{tt.err}, MySQL, tt.users); got != tt.want {
			t.Errorf("%v, with the error %v: got %t", tt.users, tt.err, got)
		}
	}
}

package dbprobe

import (
	"context"
	"errors"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// cleartextParameter is named for the mysql client's option. Accounts of PAM and of simple LDAP need
// the password itself, which any server at that address would then learn.
const cleartextParameter = "enable-cleartext-plugin"

var errNeedsCleartext = errors.New("the server asks for the password in clear text, as for PAM or LDAP; " +
	"to allow that, add " + cleartextParameter + "=1 to the URL, and ssl-ca to verify the server")

// allowsCleartext reads the parameter's value. As with the mysql client, none means yes.
func allowsCleartext(l location) (bool, error) {
	if !l.params.Has(cleartextParameter) {
		return false, nil
	}
	switch strings.ToLower(l.take(cleartextParameter)) {
	case "", "1", "on", "true":
		return true, nil
	case "0", "off", "false":
		return false, nil
	}
	return false, errors.New(cleartextParameter + " must be 0 or 1")
}

// dialog answers the first question of MariaDB's PAM plugin with the password. The driver's plugins
// are global, so the permission for one login travels in the context.
type dialog struct{}

type cleartextKey struct{}

func withDialog(ctx context.Context, allowed bool) context.Context {
	mysql.RegisterAuthPlugin("dialog", func() mysql.AuthPlugin { return dialog{} })
	return context.WithValue(ctx, cleartextKey{}, allowed)
}

var errOtherQuestion = errors.New("the login needs more than a password, such as a one-time code; use another account")

// InitAuth gets a question's kind and text, or nothing if the server only waits for the password.
func (dialog) InitAuth(ctx context.Context, question []byte, auth *mysql.AuthContext) ([]byte, error) {
	const hiddenInput = 2 // the lowest bit only marks the last question
	switch {
	case ctx.Value(cleartextKey{}) != true:
		return nil, mysql.ErrCleartextPassword
	case len(question) > 0 && question[0]>>1 != hiddenInput:
		return nil, errOtherQuestion
	}
	return append([]byte(auth.Password()), 0), nil
}

func (dialog) ContinuationAuth(context.Context, []byte, []byte, *mysql.AuthContext) ([]byte, error) {
	return nil, errOtherQuestion
}

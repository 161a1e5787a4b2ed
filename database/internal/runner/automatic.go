package runner

import "context"

type automaticKey struct{}

// Automatic returns the context of a rebuild that no operator asked for. The driver keeps the token with
// the new data, and reports it in its checks.
func Automatic(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, automaticKey{}, token)
}

// AutomaticToken returns that token, or "" for an operator's rebuild.
func AutomaticToken(ctx context.Context) string {
	token, _ := ctx.Value(automaticKey{}).(string)
	return token
}

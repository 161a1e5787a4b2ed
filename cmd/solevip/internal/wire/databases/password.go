package databases

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// A daemon that can't log in must demote its primary. So the administrator's password may change in
// the file and in the server in either order: a reload keeps the previous password until the server
// accepts the new one, and the daemon reloads by itself when only the file's password works.

// errNotTried stands for a login that has neither worked nor been refused.
var errNotTried = errors.New("the server could not confirm it")

// tryLogin returns nil if the server accepts a password, and otherwise its refusal or [errNotTried].
func tryLogin(ctx context.Context, g config.Group, at locate.Place, password string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	with := *g.Database
	with.Password, g.Database = config.NewSecret(password), &with
	driver, err := Driver(g, at, "", slog.New(slog.DiscardHandler), nil)
	if err != nil {
		return errNotTried
	}
	defer driver.Stop()
	_, err = driver.LastHeartbeat(ctx)
	if refusal, is := errors.AsType[*database.LoginError](err); is && !refusal.NotFound {
		return refusal
	} else if err != nil {
		return errNotTried
	}
	return nil
}

func isRefused(err error) bool { return err != nil && !errors.Is(err, errNotTried) }

// choosePassword puts the previous process's password into the configuration unless the new one is
// known to be better, and reports whether it did. It saves the choice for the next process.
func choosePassword(env *startup.Env, g config.Group, at locate.Place) (kept bool) {
	path := filepath.Join(env.Paths.RunDir, "in-force."+g.Name+".password")
	try := func(password string) error { // it must not use up an inherited lease
		return tryLogin(context.Background(), g, at, password, env.Conf.Timing.RenewInterval/2)
	}
	text, err := os.ReadFile(path)
	previous, configured := string(text), g.Database.Password.Reveal()
	if err == nil && env.HasPredecessor() && previous != configured {
		if why := try(configured); why != nil && !isRefused(try(previous)) {
			g.Database.Password, kept = config.NewSecret(previous), true
			env.Degrade(problem.PartMissing, "the daemon keeps its previous password for the database of "+g.Name+
				" until database.password_file has one that works", why)
		}
	}
	if err := os.WriteFile(path, []byte(g.Database.Password.Reveal()), 0o600); err != nil {
		_ = os.Remove(path) // the next process then has only the configured password
	}
	return kept
}

// followPassword reloads when the server accepts the file's changed password, if it refuses the one
// in use or a reload has asked for the change. It avoids failing logins, which may lock the account.
func followPassword(ctx context.Context, s server, g config.Group, log *slog.Logger, reload func(context.Context)) {
	inUse, asked := g.Database.Password.Reveal(), s.keptPassword
	for pause := firstPause; sleep.For(ctx, pause); {
		next, err := g.Database.ReadPassword()
		if err != nil || next == inUse || !asked && !isRefused(tryLogin(ctx, g, s.Place, inUse, firstPause)) {
			pause = firstPause
			continue
		}
		switch err := tryLogin(ctx, g, s.Place, next, firstPause); {
		case err == nil:
			log.Info("the database server accepts the changed password, which needs a reload", "group", g.Name)
			reload(ctx)
		case isRefused(err):
			asked = false
		}
		pause = min(2*pause, longestPause)
	}
}

// Package startuptest gives tests the environment of a daemon that has rolled back.
package startuptest

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
)

// RolledBack goes through a reload as two processes would. The first runs with a text, and saves it.
// The second is started with a refusal of the operator's new file, and its environment is returned.
func RolledBack(t *testing.T, text, node string) *startup.Env {
	t.Helper()
	dir := t.TempDir()
	paths := app.Paths{Config: filepath.Join(dir, "solevip.yaml"), StateDir: dir, RunDir: dir}
	log := slog.New(slog.DiscardHandler)
	if err := os.WriteFile(paths.Config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func() (*reload.Source, config.Config) {
		source, err := reload.OpenSource(paths)
		if err != nil {
			t.Fatal(err)
		}
		conf, err := source.Configure(config.Options{Node: node, Files: config.NeedFiles}, paths)
		if err != nil {
			t.Fatal(err)
		}
		return source, conf
	}
	first, _ := start()
	o := daemon.Options{Log: log}
	first.Attach(t.Context(), &o, nil)
	o.Ready()

	t.Setenv("SOLEVIP_REPLACES", `{"Refused": ["a mistake"]}`)
	second, conf := start()
	return startup.ForDaemon(conf, node, paths, log, second, app.NewCleanup(log))
}

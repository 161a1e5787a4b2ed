package identity

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/durable"
)

// releasesFile is never removed. Each release names its boot and epoch, so an old one has no effect.
const releasesFile = "releases.json"

// SaveReleases stores releases for the next boot. An empty list leaves the file alone, because a
// boot that never had a quorum has not sent those of its predecessor.
func SaveReleases(stateDir string, releases []arbiter.Release) error {
	if stateDir == "" || len(releases) == 0 {
		return nil
	}
	text, err := json.Marshal(releases)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(stateDir, releasesFile), append(text, '\n'))
}

// LoadReleases returns what [SaveReleases] stored last.
func LoadReleases(stateDir string) (releases []arbiter.Release, _ error) {
	if stateDir == "" {
		return nil, nil
	}
	path := filepath.Join(stateDir, releasesFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &releases); err != nil {
		return nil, fmt.Errorf("%s is damaged, and can be deleted: %w", path, err)
	}
	return releases, nil
}

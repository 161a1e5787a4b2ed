package dbsearch

import (
	"maps"
	"testing"
)

func TestALineBreakInAValueAddsNoSetting(t *testing.T) {
	got := target{settings: `["dynamic_library_path=a", "local_preload_libraries=b\nwork_mem=1"]`}.parseSettings()
	want := map[string]string{"dynamic_library_path": "a", "local_preload_libraries": "b\nwork_mem=1"}
	if !maps.Equal(got, want) {
		t.Errorf("the settings are %q, want %q", got, want)
	}
}

package authority

import (
	"maps"
	"strings"
	"testing"
	"time"
)

func TestUnusableFilesAreRefusedByName(t *testing.T) {
	now := time.Now()
	good, _ := New(now)
	other, _ := New(now)
	for name := range good {
		for _, content := range [][]byte{nil, []byte("text"), other[name]} {
			files := maps.Clone(good)
			files[name] = content
			if _, err := Load(files, now); err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if _, err := Load(good, now.Add(Lifetime+time.Hour)); err == nil {
		t.Error("an expired authority was taken")
	}
}

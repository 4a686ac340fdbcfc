package admin

import (
	"fmt"
	"testing"
)

func FuzzASpanMeansTheSameInAnyUnit(f *testing.F) {
	f.Add(uint8(30), uint8(5), "99999999999999999999d")
	f.Fuzz(func(t *testing.T, days, minutes uint8, text string) {
		schedule := &Schedule{Every: fmt.Sprintf("%dd%dm", days, minutes), Keep: text}
		hours := fmt.Sprintf("%dh%ds", 24*int(days), 60*int(minutes))
		if !schedule.Is(hours, text) || schedule.Is(hours+"1ms", text) {
			t.Fatal(schedule, hours)
		}
	})
}

package main

import "testing"

func TestTheStoredFormOfACheckpointIsRead(t *testing.T) {
	text := `{"position":"p","generation":"g","topic":"t","topic_id":"i","partitions":4,"owner":"o","later":1}`

	parsed, err := parseCheckpoint([]byte(text))

	if err != nil || *parsed != (checkpoint{"p", "g", "t", "i", 4, "o", false}) {
		t.Errorf("got %+v, %v", parsed, err)
	}
}

func TestATombstoneIsNoCheckpointAndOtherValuesAreErrors(t *testing.T) {
	if parsed, err := parseCheckpoint(nil); parsed != nil || err != nil {
		t.Errorf("got %+v, %v", parsed, err)
	}
	for _, text := range []string{"", "{}", "text"} {
		if _, err := parseCheckpoint([]byte(text)); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestResumingFindsEveryGap(t *testing.T) {
	stored := &checkpoint{Position: "p", Generation: "old", Topic: "t", TopicID: "1"}
	unused := &checkpoint{Generation: "old", Topic: "t", TopicID: "1", MayClear: true}
	same, emptied := topicInfo{name: "t", id: "1"}, topicInfo{name: "t", id: "1", isEmpty: true}
	recreated := topicInfo{name: "t", id: "2", isEmpty: true}
	other, otherInUse := topicInfo{name: "u", id: "3", isEmpty: true}, topicInfo{name: "u", id: "3"}
	type outcome struct {
		position         string
		mayClear, hasGap bool
	}
	for name, each := range map[string]struct {
		stored     *checkpoint
		generation string
		isExpired  bool
		topic      topicInfo
		wanted     outcome
	}{
		"first run":               {nil, "old", false, other, outcome{mayClear: true}},
		"first run, topic in use": {nil, "old", false, same, outcome{}},
		"restart":                 {stored, "old", false, same, outcome{position: "p"}},
		"restart before an event": {unused, "old", false, same, outcome{mayClear: true}},
		"expired position":        {stored, "old", true, same, outcome{hasGap: true}},
		"other topic":             {stored, "old", false, other, outcome{position: "p", hasGap: true}},
		"recreated topic":         {stored, "old", false, recreated, outcome{position: "p", hasGap: true}},
		"reset":                   {stored, "new", true, same, outcome{mayClear: true, hasGap: true}},
		"reset after retention":   {stored, "new", true, emptied, outcome{mayClear: true, hasGap: true}},
		"reset, topic in use":     {stored, "new", true, otherInUse, outcome{mayClear: true, hasGap: true}},
		"reset, new topic":        {stored, "new", true, other, outcome{mayClear: true}},
		"reset, recreated topic":  {stored, "new", true, recreated, outcome{mayClear: true}},
		"reset before an event":   {unused, "new", false, emptied, outcome{mayClear: true}},
	} {
		next, missed := resume(each.stored, each.generation, each.isExpired, each.topic)

		if got := (outcome{next.Position, next.MayClear, missed != nil}); got != each.wanted {
			t.Errorf("%s: got %+v", name, got)
		}
		if next.Generation != each.generation || !next.isFor(each.topic) {
			t.Errorf("%s: got %+v", name, next)
		}
	}
}

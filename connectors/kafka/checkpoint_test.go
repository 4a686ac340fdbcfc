package main

import "testing"

func TestTheStoredFormOfACheckpointIsRead(t *testing.T) {
	text := `{"position":"p","generation":"g","topic":"t","topic_id":"i","partitions":4,"owner":"o","later":1}`

	parsed, err := parseCheckpoint([]byte(text))

	if err != nil || *parsed != (checkpoint{"p", "", "g", "t", "i", 4, "o", false, "", false}) {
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
	stored := &checkpoint{Position: "p", Cluster: "a", Generation: "old", Topic: "t", TopicID: "1"}
	unused := &checkpoint{Cluster: "a", Generation: "old", Topic: "t", TopicID: "1", MayClear: true}
	same, emptied := topicInfo{name: "t", id: "1"}, topicInfo{name: "t", id: "1", isEmpty: true}
	recreated := topicInfo{name: "t", id: "2", isEmpty: true}
	other, otherInUse := topicInfo{name: "u", id: "3", isEmpty: true}, topicInfo{name: "u", id: "3"}
	fresh, read := source{"a", "old", false, true}, source{"a", "old", false, false}
	expired := source{"a", "old", true, false}
	reset, resetAndRead := source{"a", "new", true, true}, source{"a", "new", true, false}
	restored := source{"b", "new", false, true}
	type outcome struct {
		position         string
		mayClear, hasGap bool
	}
	begins, isRefused := outcome{mayClear: true}, outcome{mayClear: true, hasGap: true}
	for name, each := range map[string]struct {
		stored *checkpoint
		from   source
		topic  topicInfo
		wanted outcome
	}{
		"first run":                     {nil, fresh, other, begins},
		"first run, topic in use":       {nil, fresh, same, isRefused},
		"first run, feed read":          {nil, read, other, isRefused},
		"restart":                       {stored, read, same, outcome{position: "p"}},
		"restart before an event":       {unused, fresh, same, begins},
		"other topic before an event":   {unused, fresh, other, begins},
		"used topic before an event":    {unused, fresh, otherInUse, isRefused},
		"expired position":              {stored, expired, same, outcome{hasGap: true}},
		"other topic":                   {stored, read, other, outcome{position: "p", hasGap: true}},
		"recreated topic":               {stored, read, recreated, outcome{position: "p", hasGap: true}},
		"reset":                         {stored, reset, same, isRefused},
		"reset after retention":         {stored, reset, emptied, isRefused},
		"reset, topic in use":           {stored, reset, otherInUse, isRefused},
		"reset, new topic":              {stored, reset, other, begins},
		"reset and read, new topic":     {stored, resetAndRead, other, isRefused},
		"reset, recreated topic":        {stored, reset, recreated, begins},
		"reset before an event":         {unused, reset, emptied, begins},
		"other cluster":                 {stored, restored, same, isRefused},
		"other cluster after retention": {stored, restored, emptied, isRefused},
	} {
		next, missed := resume(each.stored, each.from, each.topic)

		if got := (outcome{next.Position, next.MayClear, missed != nil}); got != each.wanted {
			t.Errorf("%s: got %+v", name, got)
		}
		if next.Cluster != each.from.cluster || next.Generation != each.from.generation || !next.isFor(each.topic) {
			t.Errorf("%s: got %+v", name, next)
		}
	}
}

func TestTheLastWriterOfATopicCountsUnlessReleasedConnectorsSharedIt(t *testing.T) {
	released := &checkpoint{Position: "released", Topic: "t"}
	own := &checkpoint{Position: "own", Topic: "t", Cluster: "a"}
	elsewhere := &checkpoint{Position: "elsewhere", Topic: "u", Cluster: "a"}
	foreign := &checkpoint{Position: "foreign", Topic: "t", Cluster: "b"}
	sharing := &checkpoint{Position: "sharing", Topic: "t", Cluster: "b", IsMigrated: true}
	for _, each := range []struct {
		found           checkpoints
		wanted, cluster string
	}{
		{checkpoints{released, nil}, "released", "a"},
		{checkpoints{released, own}, "released", "a"},
		{checkpoints{released, sharing}, "released", "a"},
		{checkpoints{released, foreign}, "foreign", "b"},
		{checkpoints{own, sharing}, "sharing", "b"},
		{checkpoints{nil, foreign}, "foreign", "b"},
		{checkpoints{elsewhere, own}, "own", "a"},
		{checkpoints{elsewhere, nil}, "elsewhere", "a"},
	} {
		if got := each.found.choose("a", topicInfo{name: "t"}); got.Position != each.wanted || got.Cluster != each.cluster {
			t.Errorf("got %+v instead of %s", got, each.wanted)
		}
	}
}

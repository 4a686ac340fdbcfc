package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

// tendSchedules gives the server the oldest schedule that is not suspended.
// The server keeps the time, so backups go on without the operator.
func (p *pass) tendSchedules(ctx context.Context, schedules []*api.Schedule, a archive) error {
	slices.SortFunc(schedules, func(x, y *api.Schedule) int { return byAge(x, y) })
	active := ""
	for _, s := range schedules {
		var note plan.Note
		before := s.Status.LastSuccess
		switch {
		case s.Spec.Suspend:
			note = plan.Note{Reason: "Suspended", Message: "spec.suspend is true"}
		case active != "":
			note = plan.Note{Reason: "Duplicate", Message: "a cluster has one schedule; delete or suspend " + active}
		default:
			active, note = s.Name, p.runSchedule(ctx, s, a)
		}
		if !setCondition(&s.Status.Conditions, s.Generation, "Ready", truth(note.Reason == ""), note) && before.Equal(s.Status.LastSuccess) {
			continue
		}
		if err := p.kube.UpdateStatus(ctx, kube.Schedules, s); err != nil {
			return err
		}
	}
	// An archive that a person started is not in the status, and goes on.
	if active != "" || a.unreachable != nil || p.cluster.Status.Schedule == "" {
		return nil
	}
	if a.Schedule != nil {
		if err := p.node.Order(ctx, admin.Order{Verb: "stop"}); err != nil {
			return err
		}
	}
	p.cluster.Status.Schedule = ""
	return p.saveStatus(ctx)
}

// runSchedule returns why the schedule is not ready, if it is not.
func (p *pass) runSchedule(ctx context.Context, s *api.Schedule, a archive) plan.Note {
	err := cmp.Or(a.unreachable, a.noRepository)
	if err == nil {
		p.cluster.Status.Schedule = s.Name
		err = p.saveStatus(ctx)
	}
	isStarted := a.Schedule.Is(s.Spec.Every, s.Spec.Keep)
	if err == nil && !isStarted {
		err = p.node.Order(ctx, admin.Order{Verb: "start", Every: s.Spec.Every, Keep: s.Spec.Keep})
	}
	switch {
	case err != nil:
		return plan.Note{Reason: "Waiting", Message: err.Error()}
	case a.Trouble != "":
		return plan.Note{Reason: "Failing", Message: a.Trouble}
	case !isStarted || a.ArchivedMs == 0:
		return plan.Note{Reason: "Starting", Message: "nothing is archived yet"}
	}
	s.Status.LastSuccess = &metav1.Time{Time: time.UnixMilli(a.ArchivedMs).Truncate(time.Second)}
	return plan.Note{}
}

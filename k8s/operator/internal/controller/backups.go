package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

// archive is the state of a cluster's backups, or why it cannot be used.
type archive struct {
	admin.Archive
	unreachable  error
	noRepository error
}

func byAge(a, b metav1.Object) int {
	return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time), cmp.Compare(a.GetName(), b.GetName()))
}

// tendArchive serves the backups and schedules that name the cluster, which may not exist.
func (p *pass) tendArchive(ctx context.Context, name string) error {
	backups, err := kube.List[*api.Backup](ctx, p.kube, kube.Backups, "")
	if err != nil {
		return err
	}
	schedules, err := kube.List[*api.Schedule](ctx, p.kube, kube.Schedules, "")
	if err != nil {
		return err
	}
	backups = slices.DeleteFunc(backups, func(b *api.Backup) bool { return b.Spec.Cluster != name || b.Status.HasEnded() })
	schedules = slices.DeleteFunc(schedules, func(s *api.Schedule) bool { return s.Spec.Cluster != name })
	if len(backups)+len(schedules) == 0 && p.saved.Schedule == "" {
		return nil
	}
	var a archive
	switch {
	case p.cluster == nil:
		a.unreachable = fmt.Errorf("spec.cluster: this namespace has no KVStoreCluster %q", name)
	case p.node == nil:
		a.unreachable = fmt.Errorf("the cluster %s is not available; see its conditions", name)
	default:
		if a.Archive, a.unreachable = p.node.Archive(ctx); a.unreachable == nil {
			a.noRepository = p.ensureRepository(ctx, a.Archive)
		}
	}
	return errors.Join(p.tendSchedules(ctx, schedules, a), p.tendBackups(ctx, backups, a))
}

func (p *pass) ensureRepository(ctx context.Context, present admin.Archive) error {
	wanted := p.cluster.Spec.Backup
	switch {
	case wanted == nil && present.URL == "":
		return errors.New("the cluster has no repository; set its spec.backup.url")
	case wanted == nil:
		return nil
	case present.URL == strings.TrimRight(wanted.URL, "/"):
		if wanted.IsEncrypted() && !present.Encrypted {
			return errors.New("the cluster's spec.backup.key is set, but the repository is not encrypted; give it a new url")
		}
		return nil
	}
	order := admin.Order{Verb: "init", URL: wanted.URL, Key: wanted.Key}
	if wanted.IsEncrypted() {
		// A key that the server draws is shown once, and a crash would lose it.
		secret, err := p.ensureSecret(ctx, p.cluster.Name+"-recovery", objects.RecoverySecret, true)
		if err != nil {
			return err
		}
		if order.RecoveryKey = string(secret.Data[objects.RecoveryKey]); order.RecoveryKey == "" {
			return fmt.Errorf("the Secret %s needs the key %q", secret.Name, objects.RecoveryKey)
		}
	}
	if err := p.node.Order(ctx, order); err != nil {
		return fmt.Errorf("the cluster's spec.backup: %w", err)
	}
	return nil
}

// tendBackups advances one of them: the one that has begun, or else the oldest that can.
func (p *pass) tendBackups(ctx context.Context, backups []*api.Backup, a archive) error {
	rank := map[string]int{api.Running: -1, api.Verifying: -1}
	slices.SortFunc(backups, func(x, y *api.Backup) int { return cmp.Or(rank[x.Status.Phase]-rank[y.Status.Phase], byAge(x, y)) })
	var queued error
	for _, backup := range backups {
		obstacle := cmp.Or(a.unreachable, queued)
		if restore := backup.Spec.Restore; restore == nil || restore.From == nil {
			obstacle = cmp.Or(obstacle, a.noRepository)
		}
		before := backup.Status
		if obstacle != nil {
			backup.Status.Phase, backup.Status.Message = cmp.Or(before.Phase, api.Pending), obstacle.Error()
		} else {
			backup.Status = p.advance(ctx, backup, a.Jobs)
			queued, p.isBusy = fmt.Errorf("waiting for %s", backup.Name), true
		}
		if backup.Status == before {
			continue
		}
		if err := p.kube.UpdateStatus(ctx, kube.Backups, backup); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) advance(ctx context.Context, backup *api.Backup, jobs []admin.Job) api.BackupStatus {
	status, order := plan.DecideBackup(backup, jobs)
	if order == nil {
		return status
	}
	if err := p.node.Order(ctx, *order); err != nil {
		status.Message = err.Error()
		final := []int{http.StatusBadRequest, http.StatusNotFound, http.StatusRequestEntityTooLarge}
		var problem *admin.Problem
		if errors.As(err, &problem) && slices.Contains(final, problem.Status) {
			status.Phase = api.Failed
		}
	}
	return status
}

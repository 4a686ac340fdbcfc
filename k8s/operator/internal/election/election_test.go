package election_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"kvstore.example/kvstore/k8s/operator/internal/election"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

// Released operators use this Lease, and take it once it has not changed for this long.
const (
	leaseKey      = "leases/kvstore-operator"
	takeOverAfter = 30 * time.Second
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	klog.SetSlogLogger(slog.Default())
	m.Run()
}

// world runs on virtual time, and fails the test if two operators work at once.
type world struct {
	t       *testing.T
	mu      sync.Mutex
	api     kubetest.Server
	working atomic.Int32
}

type operator struct {
	terminate context.CancelFunc
	isCutOff  atomic.Bool // Its requests hang.
	leads     chan struct{}
	result    chan error
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(&world{t: t}) })
}

// start returns when the operator has made its first attempt. Its work needs a second to stop.
func (w *world) start(name string) *operator {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Hour)
	o := &operator{terminate: cancel, leads: make(chan struct{}), result: make(chan error, 1)}
	client := kubetest.Transport(func(request *http.Request) (int, any) {
		if o.isCutOff.Load() {
			<-request.Context().Done()
			return 0, nil
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.api.Answer(request)
	}).Client()
	go func() {
		defer close(o.result)
		o.result <- election.Lead(ctx, client, name, func(ctx context.Context) {
			if w.working.Add(1) > 1 {
				w.t.Errorf("%s works beside another operator", name)
			}
			close(o.leads)
			<-ctx.Done()
			time.Sleep(time.Second)
			if *w.lease().HolderIdentity != name {
				w.t.Errorf("%s works without the lease", name)
			}
			w.working.Add(-1)
		})
	}()
	w.t.Cleanup(func() { <-o.result })
	synctest.Wait()
	return o
}

func (w *world) lease() coordinationv1.LeaseSpec {
	w.mu.Lock()
	defer w.mu.Unlock()
	return kubetest.Get[coordinationv1.Lease](&w.api, leaseKey).Spec
}

// renewAsReleased writes the fields that operators up to 0.3 write.
func (w *world) renewAsReleased() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.api.Merge(leaseKey, `{"spec": {"holderIdentity": "old", "leaseDurationSeconds": 30, "renewTime": %q}}`,
		time.Now().Format(metav1.RFC3339Micro))
}

func TestAHolderThatIsCutOffStopsBeforeAnyRivalTakesOver(t *testing.T) {
	inWorld(t, func(w *world) {
		first, second := w.start("first"), w.start("second")
		<-first.leads

		first.isCutOff.Store(true)

		if err, age := <-first.result, time.Since(w.lease().RenewTime.Time); !errors.Is(err, election.ErrLeaseLost) || age >= takeOverAfter {
			w.t.Fatal(err, age)
		}
		<-second.leads
	})
}

func TestTerminationReleasesTheLeaseAfterTheWorkHasStopped(t *testing.T) {
	inWorld(t, func(w *world) {
		first, second := w.start("first"), w.start("second")
		<-first.leads
		begin := time.Now()

		first.terminate()

		<-second.leads
		if err := <-first.result; err != nil || time.Since(begin) >= takeOverAfter {
			w.t.Fatal(err, time.Since(begin))
		}
	})
}

func TestTerminationLeavesTheLeaseOfAnotherAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		w.renewAsReleased()
		waiting := w.start("new")

		waiting.terminate()

		if err := <-waiting.result; err != nil || *w.lease().HolderIdentity != "old" {
			w.t.Fatal(err, w.lease())
		}
	})
}

func TestAReleasedOperatorKeepsTheLeaseWhileItRenewsIt(t *testing.T) {
	inWorld(t, func(w *world) {
		w.renewAsReleased()
		successor := w.start("new")
		for range 40 {
			time.Sleep(3 * time.Second)
			w.renewAsReleased()
		}
		last := time.Now()

		<-successor.leads

		if time.Since(last) < takeOverAfter {
			w.t.Fatal(time.Since(last))
		}
	})
}

func TestARestartedHolderLeadsAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.renewAsReleased()
		begin := time.Now()

		<-w.start("old").leads

		if time.Since(begin) > 0 {
			w.t.Fatal(time.Since(begin))
		}
	})
}

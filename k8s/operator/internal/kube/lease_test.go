package kube_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

func TestARivalLeadsOnlyAfterTheHolderHasGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server kubetest.Server
		var mu sync.Mutex
		cutOff, events := time.Now().Add(5*time.Minute), make(chan string, 4)
		for _, name := range []string{"first", "second"} {
			client := kubetest.Transport(func(request *http.Request) (int, any) {
				mu.Lock()
				defer mu.Unlock()
				if name == "first" && time.Now().After(cutOff) {
					return 0, nil
				}
				return server.Answer(request)
			}).Client()
			go func() {
				events <- fmt.Sprint(client.Lead(t.Context(), name, func(context.Context) { events <- name }))
			}()
			time.Sleep(time.Second)
		}

		got := []string{<-events, <-events, <-events}

		if !slices.Equal(got, []string{"first", kube.ErrLeaseLost.Error(), "second"}) || time.Now().Before(cutOff) {
			t.Fatal(got, time.Until(cutOff))
		}
	})
}

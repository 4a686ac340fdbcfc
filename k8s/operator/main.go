// Command kvstore-operator runs kvstore clusters on Kubernetes. It runs in a pod.
package main

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"kvstore.example/kvstore/k8s/operator/internal/controller"
	"kvstore.example/kvstore/k8s/operator/internal/election"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/metrics"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
)

const (
	usage = `Usage: kvstore-operator run [--namespace NAME] [--log-level LEVEL]
       kvstore-operator create-secrets [--admin NAME] [--ca NAME]
`
	namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
	healthAddress = ":8081"
)

func main() {
	commands := map[string]func(context.Context, *flag.FlagSet) error{"run": run, "create-secrets": createSecrets}
	if len(os.Args) == 2 && slices.Contains([]string{"-h", "--help"}, os.Args[1]) {
		fmt.Print(usage)
		return
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		exitWithUsage()
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	err := commands[os.Args[1]](ctx, flag.NewFlagSet(os.Args[1], flag.ExitOnError))
	stop()
	if err != nil {
		slog.Error("stopping", "error", err)
		os.Exit(1)
	}
}

func exitWithUsage() {
	fmt.Fprint(os.Stderr, usage)
	os.Exit(2)
}

// start reads the flags, and returns a client for the pod's own namespace.
func start(flags *flag.FlagSet) (kube.Client, error) {
	var level slog.Level
	flags.TextVar(&level, "log-level", level, "debug, info, warn or error")
	if flags.Parse(os.Args[2:]) != nil || flags.NArg() > 0 {
		exitWithUsage()
	}
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: level})))
	klog.SetSlogLogger(slog.Default())
	config, err := rest.InClusterConfig()
	if err != nil {
		return kube.Client{}, fmt.Errorf("this program runs in a pod; see k8s/operator/deploy/: %w", err)
	}
	config.QPS, config.Burst, config.Timeout = 100, 200, 15*time.Second
	namespace, err := os.ReadFile(namespaceFile)
	if err != nil {
		return kube.Client{}, err
	}
	client, err := kube.New(config)
	return client.In(string(namespace)), err
}

func run(ctx context.Context, flags *flag.FlagSet) error {
	namespace := flags.String("namespace", "", "look after this namespace only")
	client, err := start(flags)
	if err != nil {
		return err
	}
	pod, err := os.Hostname()
	if err != nil {
		return err
	}
	http.HandleFunc("GET /livez", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("GET /metrics", metrics.Serve)
	metrics.Leader.Set("", 0)
	health := http.Server{Addr: healthAddress, ReadHeaderTimeout: 5 * time.Second}
	go func() { slog.Error("no health checks", "error", health.ListenAndServe()) }()
	return election.Lead(ctx, client, pod, controller.Controller{
		Kube:      client.In(*namespace),
		Transport: func(login *tls.Config) http.RoundTripper { return &http.Transport{TLSClientConfig: login} },
	}.Run)
}

// createSecrets is the Job of the chart and the manifests. It never replaces a Secret.
func createSecrets(ctx context.Context, flags *flag.FlagSet) error {
	makers := map[*string]objects.SecretMaker{
		flags.String("admin", "", "the name of a Secret for the first password"): objects.AdminSecret,
		flags.String("ca", "", "the name of a Secret for the CA"):                objects.AuthoritySecret,
	}
	client, err := start(flags)
	if err != nil {
		return err
	}
	for name, maker := range makers {
		if *name == "" {
			continue
		}
		secret, err := maker(*name)
		if err == nil {
			err = client.Create(ctx, kube.Secrets, secret)
		}
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
		slog.Info("secret is there", "name", *name, "new", err == nil)
	}
	return nil
}

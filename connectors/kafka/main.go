// Command kvstore-kafka copies a change feed of kvstore into a Kafka topic.
//
// README.md is its manual, and connector.go explains the protocol.
// `./dev connector` generates internal/kvpb and builds the program.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// version is set by the linker.
var version = "unknown"

// The exit codes mean the same as those of the kvstore command line.
const (
	exitError    = 1
	exitUsage    = 2
	exitNotFound = 3
	exitDenied   = 5
	exitFenced   = 6
)

// A fatalError needs an operator. The connector retries after any other error.
type fatalError struct {
	code    int
	message string
}

func (e *fatalError) Error() string { return e.message }

func fatalf(code int, format string, values ...any) error {
	return &fatalError{code, fmt.Sprintf(format, values...)}
}

func isFatal(err error) bool {
	_, found := errors.AsType[*fatalError](err)
	return found
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "kvstore-kafka:", err)
		if fatal, found := errors.AsType[*fatalError](err); found {
			os.Exit(fatal.code)
		}
		os.Exit(exitError)
	}
}

func run(arguments []string) error {
	cfg, err := parseConfig(arguments, os.Getenv)
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Print(usage)
		return nil
	case err != nil:
		return fatalf(exitUsage, "%v; see kvstore-kafka --help", err)
	case cfg.showVersion:
		fmt.Println("kvstore-kafka", version)
		return nil
	}
	if err := cfg.checkFiles(); err != nil {
		return fatalf(exitUsage, "%v", err)
	}
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	slog.Info("starting", "version", version, "feed", cfg.feed, "topic", cfg.topic)
	health := newHealth(cfg.feed)
	if cfg.httpAddress != "" {
		if err := health.serve(cfg.httpAddress); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return newConnector(cfg, health).run(ctx)
}

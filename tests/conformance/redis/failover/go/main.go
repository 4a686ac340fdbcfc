// The client on go-redis. tests/harness/redis_failover.py describes its input and output.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func report(kind string, value any) {
	fmt.Println(time.Now().UnixMilli(), kind, value)
}

func connect() *redis.Client {
	options := &redis.FailoverOptions{
		MasterName:    "mymaster",
		SentinelAddrs: strings.Split(os.Getenv("SENTINELS"), ","),
	}
	if user := os.Getenv("REDIS_USER"); user != "" {
		options.Username, options.Password = user, os.Getenv("REDIS_PASSWORD")
		options.SentinelUsername, options.SentinelPassword = options.Username, options.Password
		options.TLSConfig = &tls.Config{} // trusts SSL_CERT_FILE
	}
	return redis.NewFailoverClient(options)
}

func repeat(role string, step func() error) {
	for {
		if err := step(); err != nil {
			report(role+"-error", err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	ctx, client, name := context.Background(), connect(), os.Args[1]
	steps := map[string]func() error{
		"count": func() error {
			value, err := client.Incr(ctx, "count:"+name).Result()
			if err == nil {
				report("count", value)
			}
			return err
		},
		"listen": func() error {
			for message := range client.Subscribe(ctx, "news").Channel() {
				report("listen", message.Payload)
			}
			return errors.New("the subscription ended")
		},
		"pop": func() error {
			popped, err := client.BLPop(ctx, 30*time.Second, "jobs:"+name).Result()
			if err == nil {
				report("pop", popped[1])
			} else if errors.Is(err, redis.Nil) {
				return nil
			}
			return err
		},
	}
	for _, role := range os.Args[2:] {
		go repeat(role, steps[role])
	}
	select {}
}

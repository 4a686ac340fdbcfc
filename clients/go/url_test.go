package kvstore

import (
	"strings"
	"testing"
	"time"
)

const fullURL = "kvstore://a%40b@one,[::1]:7/redis%2F1?tls=a+b.pem&cert=c&key=k&timeout=1.5s&zone=z&discover=off&join=off"

var wrongURLs = []string{
	"", "http://a", "kvstore://", "kvstore://a,", "kvstore://a:0", "kvstore://a:65536", "kvstore://a/%",
	"kvstore://u:s3cret@a", "kvstore://u:s3cret?@a", "kvstore://u:1/s3cret@a", "kvstore://a?password=s3cret",
	"kvstore://a?tls", "kvstore://a?tls=on&tls=off", "kvstore://a?cert=c&key=k", "kvstore://a?timeout=5", "kvstore://a?join=no",
}

func TestAURLGivesEverySetting(t *testing.T) {
	t.Setenv("KVSTORE_PASSWORD", "p")
	l, err := parseURL(fullURL)
	wantError(t, err, nil)
	c, err := newConfig(l.options)
	wantError(t, err, nil)

	want(t, append(l.endpoints, l.authority, l.cert, l.key), []string{"one:9090", "[::1]:7", "a+b.pem", "c", "k"})
	want(t, *c, config{
		user: "a@b", password: "p", keyspace: "redis/1", zone: "z",
		timeout: 1500 * time.Millisecond, noDiscovery: true, noJoining: true,
	})
}

func TestWrongURLsAreRefusedWithoutTheirSecrets(t *testing.T) {
	for _, text := range wrongURLs {
		_, err := parseURL(text)
		want(t, strings.Contains(wantError(t, err, ErrInvalidArgument).Error(), "s3cret"), false)
	}
}

func FuzzURL(f *testing.F) {
	f.Add(fullURL)
	for _, text := range wrongURLs {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		l, err := parseURL(text)
		if err != nil {
			wantError(t, err, ErrInvalidArgument)
			return
		}
		again, err := parseEndpoints(l.endpoints)
		wantError(t, err, nil)
		want(t, again, l.endpoints)
	})
}

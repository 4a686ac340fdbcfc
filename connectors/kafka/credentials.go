package main

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// loadText reads a file without its byte order mark.
func loadText(flagName, path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flagName, err)
	}
	if bytes.HasPrefix(text, []byte{0xff, 0xfe}) || bytes.HasPrefix(text, []byte{0xfe, 0xff}) {
		return nil, fmt.Errorf("%s: %s is UTF-16; save it as UTF-8", flagName, path)
	}
	return bytes.TrimPrefix(text, []byte("\ufeff")), nil
}

// loadSecret returns the first line of a file.
func loadSecret(flagName, path string) (string, error) {
	text, err := loadText(flagName, path)
	if err != nil {
		return "", err
	}
	line, _, _ := strings.Cut(string(text), "\n")
	if line = strings.TrimSuffix(line, "\r"); line == "" {
		return "", fmt.Errorf("%s: the first line of %s is empty", flagName, path)
	}
	return line, nil
}

// tlsFiles are the TLS settings for kvstore or for Kafka.
type tlsFiles struct {
	flagPrefix    string
	enabled       bool // also implied by any file
	ca, cert, key string
}

// load returns nil if TLS is off.
func (f tlsFiles) load() (*tls.Config, error) {
	if !f.enabled && f.ca == "" && f.cert == "" && f.key == "" {
		return nil, nil
	}
	settings := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.ca != "" {
		text, err := loadText(f.flagPrefix+"cacert", f.ca)
		if err != nil {
			return nil, err
		}
		settings.RootCAs = x509.NewCertPool()
		if !settings.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%scacert: %s has no certificate in PEM format", f.flagPrefix, f.ca)
		}
	}
	if f.cert != "" || f.key != "" {
		identity, err := f.loadIdentity()
		if err != nil {
			return nil, err
		}
		settings.Certificates = []tls.Certificate{identity}
	}
	return settings, nil
}

func (f tlsFiles) loadIdentity() (tls.Certificate, error) {
	if f.cert == "" {
		return tls.Certificate{}, fmt.Errorf("%scert-key needs %[1]scert", f.flagPrefix)
	}
	beside := f.cert
	if stem, found := strings.CutSuffix(f.cert, ".crt"); found {
		beside = stem + ".key"
	}
	cert, certErr := loadText(f.flagPrefix+"cert", f.cert)
	key, keyErr := loadText(f.flagPrefix+"cert-key", cmp.Or(f.key, beside))
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	identity, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return identity, fmt.Errorf("%scert, %[1]scert-key: %w", f.flagPrefix, err)
	}
	return identity, nil
}

// A login authenticates the connector to kvstore.
type login struct {
	user, password, passwordFile string
	apiKey, apiKeyFile           string
}

// complete adds the environment variables with the precedence of the kvstore
// command line: --user, then an API key, then KVSTORE_USER.
func (l *login) complete(getenv func(string) string) error {
	if l.user != "" {
		l.apiKeyFile = ""
	} else {
		l.user, l.apiKey = getenv("KVSTORE_USER"), getenv("KVSTORE_API_KEY")
		l.apiKeyFile = cmp.Or(l.apiKeyFile, getenv("KVSTORE_API_KEY_FILE"))
	}
	switch {
	case l.apiKey != "" || l.apiKeyFile != "":
	case l.user == "" && l.passwordFile != "":
		return errors.New("--password-file needs --user")
	case strings.Contains(l.user, ":"):
		l.user, l.password, _ = strings.Cut(l.user, ":")
		l.passwordFile = ""
	case l.user != "":
		l.password = getenv("KVSTORE_PASSWORD")
		l.passwordFile = cmp.Or(l.passwordFile, getenv("KVSTORE_PASSWORD_FILE"))
		if l.password == "" && l.passwordFile == "" {
			return errors.New("--user needs a password: give --password-file, or set KVSTORE_PASSWORD")
		}
	}
	return nil
}

// loadHeader returns the value of the authorization header, or "" for none.
func (l login) loadHeader() (header string, err error) {
	if l.apiKeyFile != "" {
		if l.apiKey, err = loadSecret("--api-key-file", l.apiKeyFile); err != nil {
			return "", err
		}
	}
	if l.apiKey != "" {
		key := strings.TrimSpace(l.apiKey)
		if strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return "", errors.New("the API key must be ASCII without spaces")
		}
		return "Bearer " + key, nil
	}
	if l.user == "" {
		return "", nil
	}
	if l.passwordFile != "" {
		if l.password, err = loadSecret("--password-file", l.passwordFile); err != nil {
			return "", err
		}
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(l.user+":"+l.password)), nil
}

// A saslLogin authenticates the connector to Kafka.
type saslLogin struct {
	mechanism, user, passwordFile string
}

func (l saslLogin) check() error {
	if l == (saslLogin{}) {
		return nil
	}
	if l.mechanism == "" || l.user == "" || l.passwordFile == "" {
		return errors.New("give --sasl, --sasl-user and --sasl-password-file together")
	}
	return checkChoice("--sasl", strings.ToLower(l.mechanism), "plain", "scram-sha-256", "scram-sha-512")
}

func (l saslLogin) load() (sasl.Mechanism, error) {
	password, err := loadSecret("--sasl-password-file", l.passwordFile)
	if err != nil {
		return nil, err
	}
	switch strings.ToLower(l.mechanism) {
	case "scram-sha-256":
		return scram.Auth{User: l.user, Pass: password}.AsSha256Mechanism(), nil
	case "scram-sha-512":
		return scram.Auth{User: l.user, Pass: password}.AsSha512Mechanism(), nil
	default:
		return plain.Auth{User: l.user, Pass: password}.AsMechanism(), nil
	}
}

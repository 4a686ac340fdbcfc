package main

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func parse(flags string, variables map[string]string) (*config, error) {
	arguments := strings.Fields("--feed f --topic t --brokers b:1 " + flags)
	return parseConfig(arguments, func(name string) string { return variables[name] })
}

func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func expectError(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("the error is %v, and lacks %q", err, words)
	}
}

func TestInvalidFlagsAreNamed(t *testing.T) {
	for flags, words := range map[string]string{
		"--topic=":                        "--topic are required",
		"--topics x":                      "not defined: --topics",
		"--accept-gap true":               `unexpected argument "true"`,
		"--format json":                   "expected value or envelope",
		"--oversize skip":                 "expected stop or reference",
		"--topic a/b":                     `invalid topic name "a/b"`,
		"--topic kvstore-positions":       "stores positions",
		"--brokers kafka":                 `"kafka" in --brokers`,
		"--brokers ,":                     "--brokers is empty",
		"--endpoints a:99999":             `"a:99999" in --endpoints`,
		"--url https://ada:secret@a:1":    "must not contain a login",
		"--endpoints a:1 --url b:1":       "not both",
		"--url http://a:1 --cacert c":     "does not use TLS",
		"--password-file p":               "needs --user",
		"--user ada":                      "needs a password",
		"--sasl plain":                    "together",
		"--cert-key k":                    "--cert-key needs --cert",
		"--kafka-cacert /dev/null":        "--kafka-cacert: /dev/null has no certificate",
		"--api-key-file /dev/null/absent": "--api-key-file: open /dev/null/absent",

		"--sasl gssapi --sasl-user u --sasl-password-file p": "scram-sha-512",
	} {
		cfg, err := parse(flags, nil)
		if err == nil {
			err = cfg.checkFiles()
		}
		expectError(t, err, words)
	}
}

func TestTheHelpNamesEveryFlag(t *testing.T) {
	new(config).flags().VisitAll(func(each *flag.Flag) {
		if !strings.Contains(usage, "\n  --"+each.Name+" ") {
			t.Errorf("--%s is missing", each.Name)
		}
	})
}

func TestAnHTTPSEndpointTurnsOnTLS(t *testing.T) {
	cfg, err := parse("", map[string]string{"KVSTORE_ENDPOINTS": "https://a:1/, [::1]:2"})

	if err != nil || !cfg.tls.enabled || !slices.Equal(cfg.endpoints, []string{"a:1", "[::1]:2"}) {
		t.Errorf("got %+v, %v", cfg, err)
	}
}

func TestLoginsHaveThePrecedenceOfTheCommandLine(t *testing.T) {
	const basicAda, basicBob = "Basic YWRhOnB3", "Basic Ym9iOnB3"
	user := map[string]string{"KVSTORE_USER": "bob", "KVSTORE_PASSWORD": "pw"}
	both := map[string]string{"KVSTORE_USER": "bob", "KVSTORE_PASSWORD": "pw", "KVSTORE_API_KEY": "key"}
	for _, each := range []struct {
		flags     string
		variables map[string]string
		header    string
	}{
		{"", nil, ""},
		{"", user, basicBob},
		{"", both, "Bearer key"},
		{"--user ada", both, basicAda},
		{"--user ada:pw", nil, basicAda},
		{"--user ada --password-file " + fileWith(t, "pw\n"), nil, basicAda},
		{"--api-key-file " + fileWith(t, "other \n"), both, "Bearer other"},
	} {
		cfg, err := parse(each.flags, each.variables)
		if err != nil {
			t.Fatal(err)
		}
		if header, err := cfg.login.loadHeader(); header != each.header {
			t.Errorf("%+v: got %q, %v", each, header, err)
		}
	}
}

func TestASecretIsTheFirstLineWithoutAByteOrderMark(t *testing.T) {
	for _, content := range []string{"a b ", "a b \n", "a b \r\n", "\ufeffa b \r\nmore"} {
		if secret, err := loadSecret("--flag", fileWith(t, content)); secret != "a b " {
			t.Errorf("%q: got %q, %v", content, secret, err)
		}
	}
}

func TestAnUnusableSecretFileIsExplained(t *testing.T) {
	for content, words := range map[string]string{"": "is empty", "\r\nx": "is empty", "\xff\xfea\x00": "UTF-16"} {
		_, err := loadSecret("--flag", fileWith(t, content))
		expectError(t, err, words)
	}
}

package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const usage = `Usage: kvstore-kafka --feed NAME --brokers A,B --topic NAME [flags]

Copies a change feed of kvstore into a Kafka topic. Consumers that set
isolation.level=read_committed see each change exactly once.

Delivery:
  --feed NAME                the feed, from 'kvstore feed create'
  --topic NAME               the topic; it is created if it does not exist
  --format value|envelope    write the key's value, or a JSON event [value]
  --oversize ACTION          for a record above the topic's size limit: stop,
                             reference or divide [stop; divide for a feed with
                             --collections changes]
  --at-least-once            use no transactions; changes may arrive twice
  --accept-gap               continue although the topic has missed changes
  --positions-topic NAME     the topic that stores positions [kvstore-positions]

kvstore:
  --endpoints A,B            gRPC or HTTP addresses [127.0.0.1:8080] (KVSTORE_ENDPOINTS)
  --url URL                  one server, as http://host:port or https://host:port
  --cacert FILE              use TLS, and trust this CA (KVSTORE_CACERT)
  --cert FILE                log in with this certificate (KVSTORE_CERT)
  --cert-key FILE            its key [X.key for X.crt] (KVSTORE_CERT_KEY)
  --user NAME                log in as this user (KVSTORE_USER, KVSTORE_PASSWORD)
  --password-file FILE       read the password from this file (KVSTORE_PASSWORD_FILE)
  --api-key-file FILE        read an API key or token from this file
                             (KVSTORE_API_KEY, KVSTORE_API_KEY_FILE)

Kafka:
  --brokers A,B              bootstrap brokers, as host:port
  --kafka-tls                use TLS, and trust the system's CAs
  --kafka-cacert FILE        use TLS, and trust this CA
  --kafka-cert FILE          use TLS, and log in with this certificate
  --kafka-cert-key FILE      its key [X.key for X.crt]
  --sasl MECHANISM           plain, scram-sha-256 or scram-sha-512
  --sasl-user NAME           the user for --sasl
  --sasl-password-file FILE  read that user's password from this file

Other:
  --http-addr HOST:PORT      serve /metrics and /readyz on this address [none]
  --version                  print the version
  --help                     print this text

Exit status: 0 after SIGTERM or SIGINT, 1 an error, 2 invalid flags or files,
3 no such feed, 5 a login or permission was refused, 6 another reader took over.
`

const (
	formatValue       = "value"
	formatEnvelope    = "envelope"
	oversizeStop      = "stop"
	oversizeReference = "reference"
	oversizeDivide    = "divide"
)

var topicName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)

// A config holds the flags and environment variables. It names secret files
// without their content, so each new connection reads the current secret.
type config struct {
	feed, topic, positionsTopic string
	format, oversize            string // the default of oversize depends on the feed
	atLeastOnce, acceptGap      bool

	endpoints []string
	tls       tlsFiles
	login     login

	brokers  []string
	kafkaTLS tlsFiles
	sasl     saslLogin

	httpAddress string
	showVersion bool
}

func parseConfig(arguments []string, getenv func(string) string) (*config, error) {
	cfg := &config{tls: tlsFiles{flagPrefix: "--"}, kafkaTLS: tlsFiles{flagPrefix: "--kafka-"}}
	var endpoints, url, brokers string
	flags := cfg.flags()
	flags.StringVar(&endpoints, "endpoints", "", "")
	flags.StringVar(&url, "url", "", "")
	flags.StringVar(&brokers, "brokers", "", "")
	if err := flags.Parse(arguments); errors.Is(err, flag.ErrHelp) {
		return nil, err
	} else if err != nil {
		return nil, errors.New(strings.Replace(err.Error(), " -", " --", 1))
	}
	switch {
	case cfg.showVersion:
		return cfg, nil
	case flags.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case cfg.feed == "" || cfg.topic == "" || brokers == "":
		return nil, errors.New("--feed, --brokers and --topic are required")
	case url != "" && endpoints != "":
		return nil, errors.New("give --url or --endpoints, not both")
	}
	err := cmp.Or(
		cfg.checkDelivery(),
		cfg.setEndpoints(cmp.Or(url, endpoints, getenv("KVSTORE_ENDPOINTS"), "127.0.0.1:8080"), getenv),
		cfg.login.complete(getenv),
		cfg.setBrokers(brokers),
	)
	return cfg, err
}

func (c *config) flags() *flag.FlagSet {
	flags := flag.NewFlagSet("kvstore-kafka", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&c.feed, "feed", "", "")
	flags.StringVar(&c.topic, "topic", "", "")
	flags.StringVar(&c.format, "format", formatValue, "")
	flags.StringVar(&c.oversize, "oversize", "", "")
	flags.BoolVar(&c.atLeastOnce, "at-least-once", false, "")
	flags.BoolVar(&c.acceptGap, "accept-gap", false, "")
	flags.StringVar(&c.positionsTopic, "positions-topic", "kvstore-positions", "")
	flags.StringVar(&c.tls.ca, "cacert", "", "")
	flags.StringVar(&c.tls.cert, "cert", "", "")
	flags.StringVar(&c.tls.key, "cert-key", "", "")
	flags.StringVar(&c.login.user, "user", "", "")
	flags.StringVar(&c.login.passwordFile, "password-file", "", "")
	flags.StringVar(&c.login.apiKeyFile, "api-key-file", "", "")
	flags.BoolVar(&c.kafkaTLS.enabled, "kafka-tls", false, "")
	flags.StringVar(&c.kafkaTLS.ca, "kafka-cacert", "", "")
	flags.StringVar(&c.kafkaTLS.cert, "kafka-cert", "", "")
	flags.StringVar(&c.kafkaTLS.key, "kafka-cert-key", "", "")
	flags.StringVar(&c.sasl.mechanism, "sasl", "", "")
	flags.StringVar(&c.sasl.user, "sasl-user", "", "")
	flags.StringVar(&c.sasl.passwordFile, "sasl-password-file", "", "")
	flags.StringVar(&c.httpAddress, "http-addr", "", "")
	flags.BoolVar(&c.showVersion, "version", false, "")
	return flags
}

func (c *config) checkDelivery() error {
	for _, topic := range []string{c.topic, c.positionsTopic} {
		if !topicName.MatchString(topic) {
			return fmt.Errorf("invalid topic name %q; use up to 249 letters, digits, '.', '_' and '-'", topic)
		}
	}
	if c.topic == c.positionsTopic {
		return fmt.Errorf("the topic %q stores positions; choose another --topic", c.topic)
	}
	return cmp.Or(
		checkChoice("--format", c.format, formatValue, formatEnvelope),
		checkChoice("--oversize", cmp.Or(c.oversize, oversizeStop), oversizeStop, oversizeReference, oversizeDivide),
	)
}

func checkChoice(name, value string, choices ...string) error {
	if slices.Contains(choices, value) {
		return nil
	}
	return fmt.Errorf("invalid value %q for %s; expected %s", value, name, strings.Join(choices, " or "))
}

func (c *config) setEndpoints(list string, getenv func(string) string) (err error) {
	saysTLS, saysPlain := strings.Contains(list, "https://"), strings.Contains(list, "http://")
	if saysPlain && (saysTLS || c.tls.ca != "" || c.tls.cert != "") {
		return errors.New("an http:// endpoint does not use TLS; use https:// for all endpoints")
	}
	if !saysPlain {
		c.tls.enabled = saysTLS
		c.tls.ca = cmp.Or(c.tls.ca, getenv("KVSTORE_CACERT"))
		c.tls.cert = cmp.Or(c.tls.cert, getenv("KVSTORE_CERT"))
		c.tls.key = cmp.Or(c.tls.key, getenv("KVSTORE_CERT_KEY"))
	}
	c.endpoints, err = parseAddresses("--endpoints", strings.NewReplacer("https://", "", "http://", "").Replace(list))
	return err
}

func (c *config) setBrokers(list string) (err error) {
	c.brokers, err = parseAddresses("--brokers", list)
	return cmp.Or(err, c.sasl.check())
}

func parseAddresses(name, list string) ([]string, error) {
	addresses := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	if len(addresses) == 0 {
		return nil, fmt.Errorf("%s is empty; expected host:port", name)
	}
	for i, address := range addresses {
		if strings.Contains(address, "@") {
			return nil, fmt.Errorf("%s must not contain a login; expected host:port", name)
		}
		addresses[i] = strings.TrimSuffix(address, "/")
		host, port, _ := net.SplitHostPort(addresses[i])
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || host == "" {
			return nil, fmt.Errorf("invalid address %q in %s; expected host:port", address, name)
		}
	}
	return addresses, nil
}

// checkFiles reads every file once, so that a wrong path fails before any
// connection is made.
func (c *config) checkFiles() error {
	_, tlsErr := c.tls.load()
	_, loginErr := c.login.loadHeader()
	_, kafkaErr := kafkaOptions(c)
	return cmp.Or(tlsErr, loginErr, kafkaErr)
}

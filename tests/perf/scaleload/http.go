package main

import (
	"bufio"
	"bytes"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
)

func httpGet(p *plan, n node) []worker {
	return httpWorker(p, n, 1, "/v1/keys/%s?")
}

func httpScan(p *plan, n node) []worker {
	return httpWorker(p, n, scanKeys, fmt.Sprintf("/v1/keys?from=%%s&limit=%d&", scanKeys))
}

// connectHTTP returns a function that sends a request over HTTP/1.1, and returns the body of its response.
// It avoids http.Client and a JSON parser, which would need more CPU time than the server.
func connectHTTP(p *plan, n node) func(format string, arguments ...any) []byte {
	if p.Depth != 1 {
		log.Fatal("HTTP requests are not pipelined; use a depth of 1")
	}
	conn, err := net.Dial("tcp", n.HTTP)
	check(err)
	reader := bufio.NewReader(conn)
	var body bytes.Buffer
	return func(format string, arguments ...any) []byte {
		_, err := fmt.Fprintf(conn, format, arguments...)
		check(err)
		response, err := http.ReadResponse(reader, nil)
		check(err)
		body.Reset()
		_, err = body.ReadFrom(response.Body)
		check(err)
		if response.StatusCode != http.StatusOK {
			log.Fatalf("%s returned %s: %s", n.HTTP, response.Status, &body)
		}
		return body.Bytes()
	}
}

// httpWorker reads count consecutive keys. target is a format that takes the first key.
func httpWorker(p *plan, n node, count int, target string) []worker {
	exchange := connectHTTP(p, n)
	request := "GET " + target + "keyspace=%s HTTP/1.1\r\nHost: %s\r\n\r\n"
	return []worker{func() int {
		first := rand.IntN(len(p.Keys) - count)
		rest := exchange(request, p.Keys[first], p.Keyspace, n.HTTP)
		for number := first; number < first+count; number++ {
			var value []byte
			_, rest, _ = bytes.Cut(rest, []byte(`"value":"`))
			value, rest, _ = bytes.Cut(rest, []byte(`"`))
			checkValue(p, number, value)
		}
		return 1
	}}
}

package main

import (
	"bytes"
	"log"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
)

// A pipeline holds encoded commands, and the exact bytes that the server must return for them.
type pipeline struct {
	request, expected, received []byte
}

func redisPipeline(appendCommand func(*pipeline, *plan, node)) func(*plan, node) []worker {
	return func(p *plan, n node) []worker {
		conn, err := net.Dial("tcp", n.Redis)
		check(err)
		pipe := &pipeline{
			request:  appendStrings(appendHeader(nil, '*', 2), "SELECT", strconv.Itoa(p.Database)),
			expected: []byte("+OK\r\n"),
		}
		pipe.exchange(conn)
		return []worker{func() int {
			for range p.Depth {
				appendCommand(pipe, p, n)
			}
			pipe.exchange(conn)
			return p.Depth
		}}
	}
}

func appendGet(pipe *pipeline, p *plan, n node) {
	pipe.request = append(pipe.request, "*2\r\n$3\r\nGET\r\n"...)
	appendRandomKey(pipe, p, n)
}

func appendHget(pipe *pipeline, p *plan, n node) {
	pipe.request = append(pipe.request, "*3\r\n$4\r\nHGET\r\n"...)
	appendRandomKey(pipe, p, n)
	pipe.request = appendStrings(pipe.request, "f")
}

func appendMget(pipe *pipeline, p *plan, n node) {
	pipe.request = appendStrings(appendHeader(pipe.request, '*', 1+mgetKeys), "MGET")
	pipe.expected = appendHeader(pipe.expected, '*', mgetKeys)
	for range mgetKeys {
		appendRandomKey(pipe, p, n)
	}
}

func appendRandomKey(pipe *pipeline, p *plan, n node) {
	number := n.Keys[rand.IntN(len(n.Keys))]
	pipe.request = appendStrings(pipe.request, p.Keys[number])
	pipe.expected = appendStrings(pipe.expected, p.Values[number])
}

// exchange sends the commands, checks their replies, and empties the pipeline.
func (pipe *pipeline) exchange(conn net.Conn) {
	_, err := conn.Write(pipe.request)
	check(err)
	pipe.received = slices.Grow(pipe.received, len(pipe.expected))
	for rest := pipe.expected; len(rest) > 0; {
		size, err := conn.Read(pipe.received[:len(rest)])
		check(err)
		if got := pipe.received[:size]; !bytes.HasPrefix(rest, got) {
			at := 0
			for got[at] == rest[at] {
				at++
			}
			log.Fatalf("%v returned %.200q instead of %.40q", conn.RemoteAddr(), got[at:], rest[at:])
		}
		rest = rest[size:]
	}
	pipe.request, pipe.expected = pipe.request[:0], pipe.expected[:0]
}

func appendHeader(to []byte, kind byte, size int) []byte {
	return append(strconv.AppendInt(append(to, kind), int64(size), 10), "\r\n"...)
}

func appendStrings(to []byte, texts ...string) []byte {
	for _, text := range texts {
		to = append(append(appendHeader(to, '$', len(text)), text...), "\r\n"...)
	}
	return to
}

// Runner turns lines of JSON into calls of the client, as api/vectors/README.md describes.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"go.uber.org/goleak"

	kvstore "kvstore.example/kvstore/clients/go"
)

func main() {
	var r runner
	var running sync.WaitGroup
	var writing sync.Mutex
	// A json.Decoder on a pipe takes many times longer for a long string than for the whole line.
	input, output := bufio.NewReader(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		line, err := input.ReadBytes('\n')
		if err == io.EOF && len(line) == 0 {
			break
		}
		must(err)
		q := &request{}
		must(json.Unmarshal(line, q))
		running.Go(func() {
			reply := r.answer(q)
			writing.Lock()
			defer writing.Unlock()
			must(output.Encode(reply))
		})
	}
	running.Wait()
	for _, handle := range r.named.Range {
		if c, ok := handle.(*cursor); ok {
			c.end()
		}
	}
	must(goleak.Find())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

type runner struct{ named sync.Map }

func find[T any](r *runner, name string) T {
	found, _ := r.named.Load(name)
	handle, _ := found.(T)
	return handle
}

func (r *runner) answer(q *request) object {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if q.CancelMs != nil {
		defer time.AfterFunc(q.CancelMs.duration(), cancel).Stop()
	}
	if q.TimeoutMs != nil {
		ctx, cancel = context.WithTimeout(ctx, q.TimeoutMs.duration())
		defer cancel()
	}
	reply, err := r.do(ctx, q)
	if err != nil {
		reply = showError(err)
	}
	reply["id"] = q.ID
	return reply
}

func (r *runner) do(ctx context.Context, q *request) (object, error) {
	if f, ok := find[any](r, q.Handle).(*feed); ok {
		return f.do(ctx, q)
	}
	switch q.Do {
	case "open":
		c, err := kvstore.Open(q.URL, kvstore.WithPassword("", q.Password), kvstore.WithAPIKey(q.APIKey))
		return r.keep(q, c), err
	case "next":
		return find[*cursor](r, q.Handle).take(q.Count)
	case "lost":
		held := find[holder](r, q.Handle).Context()
		select {
		case <-held.Done():
		case <-time.After(q.WaitMs.duration()):
		}
		return object{"lost": held.Err() != nil}, nil
	case "end":
		if held, ok := find[any](r, q.Handle).(holder); ok {
			return object{}, held.Release(ctx)
		}
		find[*cursor](r, q.Handle).end()
		return object{}, nil
	}
	if strings.Contains(q.Do, "_feed") {
		return r.callFeed(ctx, find[*kvstore.Client](r, q.Client), q)
	}
	return r.call(ctx, find[*kvstore.Client](r, q.Client), q)
}

type holder interface {
	Context() context.Context
	Release(context.Context) error
}

func (r *runner) keep(q *request, handle any) object {
	r.named.Store(q.As, handle)
	return object{}
}

func (r *runner) call(ctx context.Context, c *kvstore.Client, q *request) (object, error) {
	var result kvstore.Result
	key, options := string(q.Key), r.options(q)
	switch q.Do {
	case "close":
		return object{}, c.Close()
	case "session":
		return r.keep(q, c.Session(q.Token)), nil
	case "token":
		return object{"token": c.Token()}, nil
	case "get":
		return showFound(c.GetRecord(ctx, key, options...))
	case "put":
		err := c.Put(ctx, key, q.Value, append(options, kvstore.WithResult(&result))...)
		return object{"revision": fmt.Sprint(result.Revision), "previous": showRecord(result.Record)}, err
	case "put_object":
		return nil, &kvstore.Error{Kind: kvstore.ErrInvalidArgument, Message: "it does not compile; use json.Marshal"}
	case "delete":
		err := c.Delete(ctx, key, append(options, kvstore.WithResult(&result))...)
		return object{"deleted": result.Changed}, err
	case "delete_prefix":
		count, err := c.DeletePrefix(ctx, string(q.Prefix), options...)
		return object{"count": count}, err
	case "increment":
		sum, err := c.Increment(ctx, key, q.By, options...)
		return object{"number": fmt.Sprint(sum)}, err
	case "batch":
		results, err := c.BatchWith(ctx, each(q.Ops, r.op), options...)
		return object{"results": each(results, showResult)}, err
	case "execute":
		outcome, err := c.Execute(ctx, each(q.If, condition), each(q.Then, r.op), each(q.Else, r.op), options...)
		return object{"held": outcome.Held, "results": each(outcome.Results, showResult)}, err
	case "transact":
		return transact(ctx, c, q.Body)
	case "scan":
		return r.keep(q, scan(c, q.keys(), options)), nil
	case "watch":
		return r.keep(q, watch(c, q)), nil
	case "lease":
		lease, err := c.Lease(ctx, q.TTLMs.duration())
		return r.keep(q, lease), err
	case "lock":
		lock, err := c.Lock(ctx, string(q.Name), q.TTLMs.duration())
		if err != nil {
			return nil, err
		}
		r.keep(q, lock)
		return object{"token": fmt.Sprint(lock.Token())}, nil
	}
	panic("unknown request " + q.Do)
}

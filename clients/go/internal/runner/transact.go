package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	kvstore "kvstore.example/kvstore/clients/go"
)

func transact(ctx context.Context, c *kvstore.Client, body []*request) (object, error) {
	var results []object
	runs := 0
	err := c.Transact(ctx, func(tx *kvstore.Tx) error {
		runs, results = runs+1, []object{}
		for _, q := range body {
			result, err := step(ctx, c, tx, q)
			if err != nil && !q.Swallow {
				return err
			}
			if err != nil {
				result = object{}
			}
			results = append(results, result)
		}
		return nil
	})
	return object{"runs": runs, "results": results}, err
}

func step(ctx context.Context, c *kvstore.Client, tx *kvstore.Tx, q *request) (object, error) {
	key := string(q.Key)
	switch q.Do {
	case "get":
		return showFound(tx.GetRecord(key))
	case "put":
		return object{}, tx.Put(key, q.Value)
	case "delete":
		return object{}, tx.Delete(key)
	case "scan":
		records := pull(tx.Scan(q.keys()))
		defer records.end()
		return records.take(math.MaxInt)
	case "add":
		value, err := tx.Get(key)
		if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
			return nil, err
		}
		number, err := strconv.ParseInt(cmp.Or(string(value), "0"), 10, 64)
		return object{}, cmp.Or(err, tx.Put(key, fmt.Append(nil, number+q.By)))
	case "outside":
		if q.reached {
			return object{}, nil
		}
		q.reached = true
		return object{}, c.Put(ctx, key, q.Value)
	}
	return nil, errors.New("thrown by the transaction's function")
}

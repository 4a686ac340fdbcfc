package kvstore

import (
	"context"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

// DeletePrefix deletes all keys that start with prefix, and returns their number. The prefix must
// not be empty. With [DryRun] it only counts them.
//
// It is not atomic. After [ErrUnknownOutcome], call it again to delete the rest. A server before
// version 0.4.0 deletes nothing, and the error is [ErrUnsupported].
func (c *Client) DeletePrefix(ctx context.Context, prefix string, options ...Option) (uint64, error) {
	o, err := gather("DeletePrefix", forRequest|forLevel|forDryRun, options)
	if err != nil {
		return 0, err
	}
	if prefix == "" {
		return 0, invalid("the prefix is empty; to delete every key, use the Redis command FLUSHDB, or drop the keyspace")
	}
	deadline, keys := deadlineOf(ctx, c.config.timeout), Prefix(prefix).message()
	if o.dryRun {
		if o.requestID != "" {
			return 0, invalid("a dry run writes nothing, so it takes no request id")
		}
		k, reply := c.newRead(deadline, o.level), &kvpb.ScanResponse{}
		err = k.unary(ctx, method.Scan, &kvpb.ScanRequest{Call: k.header, Range: keys, CountOnly: true}, reply)
		return reply.Count, err
	}
	k, reply := c.newWrite(deadline, o.level, o.requestID), &kvpb.DeleteRangeResponse{}
	err = k.unary(ctx, method.DeleteRange, &kvpb.DeleteRangeRequest{Call: k.header, Range: keys, InSteps: true}, reply)
	return reply.Deleted, err
}

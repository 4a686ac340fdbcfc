package kvstore

import "sync"

// A lockQueue holds a client's waiters for one lock. Only the waiter whose turn it is contacts the
// server, so a release wakes one waiter for each client. The server alone decides who holds the lock.
type lockQueue struct {
	turn    chan struct{} // full while a waiter has the turn
	waiters int
}

// lockQueues has a queue for each name with waiters.
type lockQueues struct {
	mu     sync.Mutex
	byName map[string]*lockQueue
}

func (q *lockQueues) join(name string) *lockQueue {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byName == nil {
		q.byName = map[string]*lockQueue{}
	}
	queue := q.byName[name]
	if queue == nil {
		queue = &lockQueue{turn: make(chan struct{}, 1)}
		q.byName[name] = queue
	}
	queue.waiters++
	return queue
}

func (q *lockQueues) leave(name string, queue *lockQueue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if queue.waiters--; queue.waiters == 0 {
		delete(q.byName, name)
	}
}

package point

import "sync"

// Queue keeps the messages of one stream in order while failpoints hold some of them. The sender is not blocked meanwhile, so each delay
// counts from the arrival of its message. If the sender waited, one message a second under a delay of 2 s would fall behind without limit.
// The zero value is an empty queue.
type Queue struct {
	mu        sync.Mutex
	messages  []queued
	releasing sync.WaitGroup
}

type queued struct {
	*Operation
	release func(Kind) (ok bool)
}

// Holds reports whether a message must be added to the queue, because a failpoint holds it or an earlier message.
func (q *Queue) Holds(message *Operation) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.messages) > 0 || message.Waits()
}

// Add queues a message. When the earlier messages have left and the failpoints no longer hold this one, another goroutine calls release
// with their decision. If release returns false, or done is closed first, all later messages are lost.
func (q *Queue) Add(done <-chan struct{}, message *Operation, release func(Kind) (ok bool)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	next := queued{message, release}
	q.messages = append(q.messages, next)
	if len(q.messages) == 1 {
		q.releasing.Go(func() { q.releaseFrom(done, next) })
	}
}

// releaseFrom releases next and the messages behind it, until the queue is empty.
func (q *Queue) releaseFrom(done <-chan struct{}, next queued) {
	for {
		kind := next.Wait(done)
		if kind == Abandoned || !next.release(kind) {
			return
		}

		q.mu.Lock()
		q.messages = q.messages[1:]
		rest := q.messages
		q.mu.Unlock()
		if len(rest) == 0 {
			return
		}
		next = rest[0]
	}
}

// Wait blocks until the queue has stopped releasing messages.
func (q *Queue) Wait() { q.releasing.Wait() }

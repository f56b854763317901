package quorate

// A lease is held from its grant until it is lost or released, and is never held again.
//
// Invariants:
//   - It counts as lost a margin before the time that the last confirmation proves. Each check reads the clock, so
//     it is right even if no timer has run since a pause.
//   - A loss stops the renewals, but only Release frees the locks, because the work may still be running.

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// clockPoll is the longest sleep of a lease. Timers stand still while the machine is suspended.
	clockPoll = 250 * time.Millisecond
	// renewalGapMax lets the holder of a long lease notice a revocation soon.
	renewalGapMax = 10 * time.Second
)

// stopMargin is how long before the end of its lease the work is told to stop.
func stopMargin(ttl time.Duration) time.Duration { return shorter(ttl/10, time.Second) }

// A Lease is a lock that this process holds, and renews in the background. It is safe for concurrent use.
type Lease struct {
	client *Client
	names  string
	ttl    time.Duration
	token  int64
	// id is a pointer so that fmt prints only its address.
	id *string

	work         context.Context
	cancelWork   func(error)
	stopRenewing func()

	mutex sync.Mutex
	// stopAt and renewAt are times of the lease clock.
	stopAt, renewAt time.Duration
	// trouble and lastFailure describe the renewal in flight.
	trouble     string
	lastFailure error
	// end says why the lease is not held. It is nil while it is held.
	end *Error

	releaseOnce          sync.Once
	loss, releaseFailure *Error
}

func startLease(parent context.Context, request *claim, grant *reply) *Lease {
	lease := &Lease{client: request.client, names: request.names, ttl: request.ttl, token: grant.Token, id: &grant.ID}
	lease.work, lease.cancelWork = withCancelCause(parent)
	// The renewals outlive the parent context: work that was told to stop needs its lock until it has stopped.
	held, stop := context.WithCancel(context.Background())
	lease.stopRenewing = stop
	lease.confirm(grant)
	go lease.renew(held)
	go func() {
		for sleep(held, shorter(lease.Remaining(), clockPoll)) {
		}
	}()
	return lease
}

// Token returns the fencing token. Send it with each write that the lock protects.
func (l *Lease) Token() int64 { return l.token }

// Context returns a context that is cancelled before the lock can be lost, and by Release. From Go 1.20 on,
// context.Cause returns the same as Err.
func (l *Lease) Context() context.Context { return leaseContext{l.work, l} }

// Err returns nil while the lock is held. Afterwards it returns an ErrLost whose Reason is lock-revoked, lease-ended
// or lock-not-confirmed.
func (l *Lease) Err() error {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.check() > 0 {
		return nil
	}
	return l.end
}

// Remaining returns for how long the lock is held even if no further renewal succeeds.
func (l *Lease) Remaining() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.check()
}

// Release frees the lock. It returns ErrLost if the lock may have been lost before. After any other error, the lock
// expires by itself. Further calls return the same result.
func (l *Lease) Release() error {
	loss, failure := l.release()
	if loss != nil {
		return loss
	}
	if failure != nil {
		return failure
	}
	return nil
}

// String names the locks and the fencing token.
func (l *Lease) String() string {
	return fmt.Sprintf("lease of %s with the fencing token %d", l.names, l.token)
}

func (l *Lease) release() (loss, failure *Error) {
	l.releaseOnce.Do(func() {
		l.mutex.Lock()
		l.check()
		l.loss = l.end
		l.finish(l.lossError("lease-ended", "it was released", nil))
		l.mutex.Unlock()

		result, isSettled, failure := l.client.cleanUp("release", map[string]any{"id": *l.id}, "Releasing "+l.names)
		l.releaseFailure = failure
		// If another copy may have released the lease, false proves nothing.
		if l.loss == nil && failure == nil && !*result.Released && isSettled {
			l.loss = l.lossError("lease-ended", "its lease had ended before the release", nil)
		}
	})
	return l.loss, l.releaseFailure
}

func (l *Lease) renew(held context.Context) {
	for held.Err() == nil {
		// Only this goroutine changes renewAt.
		if early := l.renewAt - clock.now(); early > 0 {
			sleep(held, shorter(early, clockPoll))
			continue
		}
		renewal := call{
			client: l.client, operation: "extend", fields: map[string]any{"id": *l.id},
			subject: "Renewing " + l.names, isStubborn: true, onTrouble: l.noteTrouble,
		}
		grant, failure := renewal.run(held)
		l.mutex.Lock()
		isHeld := l.check() > 0
		if isHeld && failure == nil {
			l.confirm(grant)
		} else if isHeld && failure.status == http.StatusGone {
			l.finish(failure)
		}
		l.mutex.Unlock()
	}
}

func (l *Lease) noteTrouble(text string, last error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.trouble, l.lastFailure = text, last
}

// confirm needs the mutex, once the lease is shared.
func (l *Lease) confirm(grant *reply) {
	l.stopAt = grant.validUntil() - stopMargin(l.ttl)
	// Most of the TTL is left for finding a node that answers, and for an election.
	l.renewAt = shorter(grant.validUntil()-l.ttl*3/4, clock.now()+renewalGapMax)
	l.trouble, l.lastFailure = "", nil
}

// check returns the remaining time, and ends the lease if there is none. It needs the mutex.
func (l *Lease) check() time.Duration {
	if l.end != nil {
		return 0
	}
	if remaining := l.stopAt - clock.now(); remaining > 0 {
		return remaining
	}
	why := "no renewal was confirmed in time, because the cluster did not answer or this process was paused"
	l.finish(l.lossError("lock-not-confirmed", why+l.trouble, l.lastFailure))
	return 0
}

// finish needs the mutex.
func (l *Lease) finish(end *Error) {
	if l.end == nil {
		l.end = end
		l.cancelWork(end)
		l.stopRenewing()
	}
}

func (l *Lease) lossError(reason, why string, cause error) *Error {
	message := fmt.Sprintf("The lock %s is not held any more: %s.", l.names, why)
	return &Error{Code: "LOCK_LOST", Reason: reason, Message: message, Err: cause}
}

// A leaseContext checks its lease whenever it is asked, so it is cancelled directly after a pause too.
type leaseContext struct {
	context.Context
	lease *Lease
}

func (c leaseContext) Done() <-chan struct{} {
	c.lease.Remaining()
	return c.Context.Done()
}

func (c leaseContext) Err() error {
	c.lease.Remaining()
	return c.Context.Err()
}

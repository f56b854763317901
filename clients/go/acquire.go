package quorate

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	defaultTTL = 10 * time.Second
	// graceTime is how long after the end of a wait a node may take to reply.
	graceTime = 2 * time.Second
	// refreshesMax is how often a new lease is extended because it has less than half of its time left.
	refreshesMax = 2
	// cleanUpTime is how long a caller waits for a release or a withdrawal. It then goes on in the background.
	cleanUpTime       = 3 * time.Second
	cleanUpBackground = time.Minute
)

// Options are the terms of a lock. The zero value waits for an exclusive lock until the context ends.
type Options struct {
	// TTL is how long the lock outlasts its last renewal: 100 ms to 24 hours. The default is 10 s.
	TTL time.Duration
	// Timeout limits the wait, but not the work. If others have the lock until then, the error is ErrBusy.
	Timeout time.Duration
	// IfAvailable returns ErrBusy instead of waiting.
	IfAvailable bool
	// Also names up to 15 further locks. All are granted together.
	Also []string
	// Shared lets others hold the lock too, if they also ask for a shared one.
	Shared bool
	// Permits makes the lock a semaphore.
	Permits Permits
	// Delay is how long nobody gets the lock after the lease has expired. The default is 1 s. Negative means none.
	Delay time.Duration
	// Owner is what listings and observers show as the holder. The default is host:pid.
	Owner string
}

// Permits asks for Take permits of a semaphore that has Of in all.
type Permits struct{ Take, Of int }

// WithLock acquires a lock, runs work, and releases the lock.
//
// The context of work is cancelled when ctx is, and before the lock can be lost. The lock is renewed until work
// returns. If it may have been lost by then, the error is ErrLost, even if work has returned nil, and wraps the error
// of work. A failed release is only logged, since the work is done and the lock expires by itself.
func (c *Client) WithLock(ctx context.Context, name string, options Options, work func(context.Context, *Lease) error) (err error) {
	lease, err := c.acquire(ctx, ctx, name, options)
	if err != nil {
		return err
	}
	defer func() {
		loss, failure := lease.release()
		if failure != nil {
			c.log.Print(failure)
		}
		switch {
		case loss == nil || errors.Is(err, loss):
		case err == nil:
			err = loss
		default:
			message := fmt.Sprintf("%s The work has failed with: %v", loss.Message, err)
			err = &Error{Code: loss.Code, Reason: loss.Reason, Message: message, Err: err}
		}
	}()
	return work(lease.Context(), lease)
}

// Acquire waits for a lock, and renews it until Lease.Release is called. ctx limits only the wait.
func (c *Client) Acquire(ctx context.Context, name string, options Options) (*Lease, error) {
	return c.acquire(ctx, context.Background(), name, options)
}

// A claim is one request for locks, with all its copies.
type claim struct {
	client *Client
	names  string
	ttl    time.Duration
	// fields are those of the request, including its requestId.
	fields            map[string]any
	waitUntil, endsAt time.Time
}

func (c *Client) acquire(ctx, leaseParent context.Context, name string, options Options) (*Lease, error) {
	request, err := c.newClaim(append([]string{name}, options.Also...), options)
	if err != nil {
		return nil, err
	}
	for backoff := backoffMin; ; backoff = shorter(2*backoff, backoffMax) {
		id := make([]byte, 16)
		if _, err := rand.Read(id); err != nil {
			return nil, err
		}
		request.fields["requestId"] = hex.EncodeToString(id)
		grant, mayExist, failure := request.obtain(ctx)
		if failure == nil {
			return startLease(leaseParent, request, grant), nil
		}
		if mayExist && failure.Reason != "lease-ended" {
			request.withdraw()
		}
		if failure.status != http.StatusGone {
			return nil, failure
		}
		// The request has ended before its lease could be used, for example while this process was paused.
		sleep(ctx, backoff)
	}
}

func (c *Client) newClaim(names []string, options Options) (*claim, error) {
	if options.Timeout < 0 || (options.IfAvailable && options.Timeout != 0) {
		return nil, badOption("Timeout must not be negative, and cannot be combined with IfAvailable.")
	}
	request := &claim{client: c, names: strings.Join(names, ", "), ttl: options.TTL}
	// JSON would replace the invalid bytes, and so name another lock.
	if !utf8.ValidString(request.names) {
		return nil, badOption("The name of a lock must be valid UTF-8, unlike %q.", request.names)
	}
	if request.ttl == 0 {
		request.ttl = defaultTTL
	}
	if options.Owner == "" {
		host, err := os.Hostname()
		if err != nil {
			return nil, badOption("The name of this host is unknown: %v. Set Owner.", err)
		}
		options.Owner = fmt.Sprintf("%s:%d", host, os.Getpid())
	}
	request.fields = map[string]any{"lock": names, "ttlMs": request.ttl.Milliseconds(), "owner": options.Owner}
	if options.Shared {
		request.fields["shared"] = true
	}
	if options.Permits != (Permits{}) {
		request.fields["permits"] = map[string]int{"take": options.Permits.Take, "of": options.Permits.Of}
	}
	if options.Delay > 0 {
		request.fields["delayMs"] = options.Delay.Milliseconds()
	} else if options.Delay < 0 {
		request.fields["delayMs"] = 0
	}
	wait, grace := forever, graceTime
	if options.IfAvailable {
		wait, grace = 0, answerTime
	} else if options.Timeout > 0 {
		wait = shorter(options.Timeout, forever)
	}
	request.waitUntil = time.Now().Add(wait)
	request.endsAt = request.waitUntil.Add(grace)
	return request, nil
}

// obtain returns a grant with enough time left for work. After a failure, mayExist says whether the request may
// still wait or hold the locks.
func (r *claim) obtain(ctx context.Context) (grant *reply, mayExist bool, failure *Error) {
	subject := "Acquiring " + r.names
	wait := call{client: r.client, operation: "acquire", fields: r.fields, subject: subject, waitUntil: r.waitUntil, endsAt: r.endsAt}
	if grant, failure = wait.run(ctx); failure != nil {
		return nil, !wait.isSettled() || failure.status == http.StatusGone, failure
	}
	for count := 0; count < refreshesMax && grant.validUntil()-clock.now() < r.ttl/2; count++ {
		endsAt := later(r.endsAt, time.Now().Add(graceTime))
		refresh := call{client: r.client, operation: "extend", fields: map[string]any{"id": grant.ID}, subject: subject, endsAt: endsAt}
		if grant, failure = refresh.run(ctx); failure != nil {
			return nil, true, failure
		}
	}
	if grant.validUntil()-stopMargin(r.ttl) <= clock.now() {
		message := fmt.Sprintf("%s: the replies of the cluster take longer than the TTL of %v. Raise the TTL.", subject, r.ttl)
		return nil, true, &Error{Code: "DEADLINE", Reason: "lock-unanswered", Message: message}
	}
	return grant, true, nil
}

// withdraw ends the request wherever it is. Closing its connections is not enough, because a proxy may hide that.
func (r *claim) withdraw() {
	fields := map[string]any{"lock": r.fields["lock"], "owner": r.fields["owner"], "requestId": r.fields["requestId"]}
	if _, _, failure := r.client.cleanUp("withdraw", fields, "Withdrawing the request for "+r.names); failure != nil {
		r.client.log.Print(failure)
	}
}

// cleanUp makes a call that frees locks. If the cluster is slow, it returns a failure, and keeps trying in the background.
func (c *Client) cleanUp(operation string, fields map[string]any, subject string) (result *reply, isSettled bool, failure *Error) {
	newCall := func(limit time.Duration) *call {
		return &call{client: c, operation: operation, fields: fields, subject: subject, endsAt: time.Now().Add(limit)}
	}
	first := newCall(cleanUpTime)
	result, failure = first.run(context.Background())
	if failure != nil && failure.Reason == "lock-unanswered" {
		go func() {
			if _, failure := newCall(cleanUpBackground).run(context.Background()); failure != nil {
				c.log.Print(failure)
			}
		}()
	}
	return result, first.isSettled(), failure
}

package quorate

// A call gets one answer from the cluster, although nodes may be dead, frozen or behind a proxy. Every request may be
// repeated, so a call sends copies of it side by side:
//
//  1. The first copy goes to the node that has answered last.
//  2. If a copy fails, the next node gets one at once. Each node has its own backoff.
//  3. If a copy is slow, another node gets one too. The slow copy stays open, since it may still be the first to succeed.
//  4. A call that waits sends three copies within the life of one, each to another node than the last. If one of them
//     goes to a frozen node, the other two still overlap. So the request never loses its place in the queue, even if a
//     proxy cuts long requests.
//  5. The first success or final refusal ends the call, and closes the other copies.
//
// clients/python/quorate/_call.py does the same. Change both together.

import (
	"context"
	"fmt"
	"math/rand"
	"net/http"
	"strings"
	"time"
)

const (
	// hedgeTime is how long a copy may take before another node gets one.
	hedgeTime = 250 * time.Millisecond
	// answerTime exceeds the 5 s after which a node without a quorum replies.
	answerTime = 6 * time.Second
	// copyWait is the longest wait of one copy. Most proxies allow 30 s or more.
	copyWait = 20 * time.Second
	// firstCopyLife is how long a call expects a waiting copy to live, until it has seen one end.
	firstCopyLife = 6 * time.Second
	copiesPerLife = 3
	// timerSlack is how much earlier than the caller's deadline a node's timer may end the wait.
	timerSlack = 10 * time.Millisecond

	backoffMin   = 50 * time.Millisecond
	backoffMax   = time.Second
	firstWarning = 5 * time.Second
	nextWarning  = time.Minute
	forever      = 100 * 365 * 24 * time.Hour
)

type call struct {
	client    *Client
	operation string
	fields    map[string]any
	// subject names the call in messages.
	subject string
	// waitUntil is when the wait in the node ends. It is zero for a call that does not wait.
	waitUntil time.Time
	// endsAt is when the call gives up. Zero means never.
	endsAt time.Time
	// isStubborn makes the call repeat after every error but the end of the lease.
	isStubborn bool
	// onTrouble, if set, gets the result of trouble each time that it may have changed.
	onTrouble func(text string, last error)

	nodes       []nodeState
	open        []*attempt // oldest first
	copyLife    time.Duration
	lastFailure error
	warnAt      time.Time
	// hasLostCopy means that a failed copy may have taken effect, or still may.
	hasLostCopy bool
}

type nodeState struct {
	failure *Error
	backoff time.Duration
	retryAt time.Time
}

// An attempt is one copy of the request.
type attempt struct {
	node    int
	sentAt  time.Time
	reply   *reply
	failure *Error
}

// isSettled reports whether no copy can have had an effect, besides the one that has ended the call.
func (c *call) isSettled() bool { return !c.hasLostCopy && len(c.open) == 0 }

func (c *call) run(parent context.Context) (*reply, *Error) {
	ctx, closeCopies := context.WithCancel(parent)
	defer closeCopies()
	c.nodes = make([]nodeState, len(c.client.urls))
	c.copyLife = firstCopyLife
	c.warnAt = time.Now().Add(firstWarning)
	if c.endsAt.IsZero() {
		c.endsAt = time.Now().Add(forever)
	}
	ended := make(chan *attempt)
	for {
		if c.onTrouble != nil {
			c.onTrouble(c.trouble(), c.lastFailure)
		}
		now := time.Now()
		if err := parent.Err(); err != nil {
			return nil, c.fail("ABORTED", "", err.Error(), err)
		}
		if !now.Before(c.endsAt) {
			return nil, c.fail("DEADLINE", "lock-unanswered", "the cluster has not answered in time", c.lastFailure)
		}
		node, dueAt := c.nextCopy(now)
		if !dueAt.After(now) {
			c.send(ctx, node, ended)
			continue
		}
		timer := time.NewTimer(shorter(dueAt.Sub(now), c.endsAt.Sub(now)))
		select {
		case done := <-ended:
			timer.Stop()
			if result, err := c.finish(done); result != nil || err != nil {
				return result, err
			}
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

// nextCopy returns the node that is due first. Among equals, it prefers the one with the lowest rank.
func (c *call) nextCopy(now time.Time) (best int, bestAt time.Time) {
	preferred := int(c.client.preferred.Load())
	for step := range c.nodes {
		node := (preferred + step) % len(c.nodes)
		dueAt := later(now, c.nodes[node].retryAt)
		if len(c.open) > 0 {
			dueAt = later(dueAt, c.open[len(c.open)-1].sentAt.Add(c.gap(node, now)))
		}
		if step == 0 || dueAt.Before(bestAt) || (dueAt.Equal(bestAt) && c.rank(node) < c.rank(best)) {
			best, bestAt = node, dueAt
		}
	}
	return best, bestAt
}

// rank puts the node of the newest copy last, and orders the others by their open copies.
func (c *call) rank(node int) int {
	if count := len(c.open); count > 0 && c.open[count-1].node == node {
		return count
	}
	return c.openAt(node)
}

// gap returns how long after the newest open copy the node may get one.
func (c *call) gap(node int, now time.Time) time.Duration {
	count := len(c.open)
	areAllAtAnotherNode := c.openAt(c.open[0].node) == count && c.open[0].node != node
	switch {
	case !now.Before(c.waitUntil):
		return hedgeTime * time.Duration(count)
	case count == 1 || areAllAtAnotherNode:
		return hedgeTime
	case count == 2:
		return c.copyLife / copiesPerLife
	default:
		return copyWait / copiesPerLife
	}
}

func (c *call) openAt(node int) (count int) {
	for _, each := range c.open {
		if each.node == node {
			count++
		}
	}
	return count
}

func (c *call) send(ctx context.Context, node int, ended chan<- *attempt) {
	sent := &attempt{node: node, sentAt: time.Now()}
	c.open = append(c.open, sent)
	wait := shorter(later(c.waitUntil, sent.sentAt).Sub(sent.sentAt), copyWait)
	fields := map[string]any{}
	for name, value := range c.fields {
		fields[name] = value
	}
	if !c.waitUntil.IsZero() {
		fields["waitMs"] = wait.Milliseconds()
	}
	go func() {
		limited, cancel := context.WithTimeout(ctx, wait+answerTime)
		defer cancel()
		sent.reply, sent.failure = c.client.exchange(limited, node, c.operation, fields)
		if ctx.Err() != nil {
			return
		}
		select {
		case ended <- sent:
		case <-ctx.Done():
		}
	}()
}

// finish takes note of a copy that has ended. It returns two nils if the call goes on.
func (c *call) finish(done *attempt) (*reply, *Error) {
	isNewest := done == c.open[len(c.open)-1]
	for index, each := range c.open {
		if each == done {
			c.open = append(c.open[:index], c.open[index+1:]...)
			break
		}
	}
	failure, now := done.failure, time.Now()
	if failure == nil {
		c.client.preferred.Store(int32(done.node))
		return done.reply, nil
	}
	c.hasLostCopy = c.hasLostCopy || !failure.hadNoEffect
	if c.isFinal(failure.status, isNewest, now) {
		c.client.preferred.Store(int32(done.node))
		return nil, failure
	}
	node := &c.nodes[done.node]
	if life := now.Sub(done.sentAt); life >= hedgeTime {
		c.copyLife, node.backoff = life, 0
	} else {
		node.backoff = shorter(2*node.backoff+backoffMin, backoffMax)
		node.retryAt = now.Add(node.backoff/2 + time.Duration(rand.Int63n(int64(node.backoff/2))))
	}
	if failure.status == http.StatusConflict {
		node.failure = nil
		return nil, nil
	}
	node.failure, c.lastFailure = failure, failure
	return nil, c.checkOutage(now)
}

func (c *call) isFinal(status int, isNewest bool, now time.Time) bool {
	switch status {
	case http.StatusConflict:
		return !now.Add(timerSlack).Before(c.waitUntil)
	case http.StatusGone:
		// A newer copy knows better whether the request still waits.
		return isNewest || c.waitUntil.IsZero()
	default:
		return status != 0 && !isTransient(status) && !c.isStubborn
	}
}

// checkOutage ends the call if no node can be reached and one is misconfigured. It logs any other long outage.
func (c *call) checkOutage(now time.Time) *Error {
	var misconfigured *Error
	isHopeless := len(c.open) == 0 && !c.isStubborn
	for _, node := range c.nodes {
		if node.failure == nil {
			return nil
		}
		isHopeless = isHopeless && node.failure.status == 0
		if node.failure.isMisconfigured {
			misconfigured = node.failure
		}
	}
	if isHopeless && misconfigured != nil {
		return c.fail("NO_REPLICA", "", "no node can be used, so check the endpoints and the TLS folder", misconfigured)
	}
	if now.After(c.warnAt) {
		c.warnAt = now.Add(nextWarning)
		c.client.log.Printf("quorate: %s: still trying%s.", c.subject, c.trouble())
	}
	return nil
}

// trouble returns the last failure of each node in parentheses, or nothing if no node was asked.
func (c *call) trouble() string {
	var parts []string
	for index, node := range c.nodes {
		if node.failure != nil {
			parts = append(parts, c.client.urls[index]+": "+node.failure.Message)
		} else if c.openAt(index) > 0 {
			parts = append(parts, c.client.urls[index]+": no reply yet")
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, "; ") + ")"
}

func (c *call) fail(code, reason, why string, cause error) *Error {
	return &Error{Code: code, Reason: reason, Message: fmt.Sprintf("%s: %s%s.", c.subject, why, c.trouble()), Err: cause}
}

// sleep returns false if ctx has ended first.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

func shorter(one, other time.Duration) time.Duration {
	if other < one {
		return other
	}
	return one
}

func later(one, other time.Time) time.Time {
	if other.After(one) {
		return other
	}
	return one
}

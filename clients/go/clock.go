package quorate

import (
	"sync"
	"time"
)

// wallJitter is how far the wall clock may fall behind before it counts as set back.
const wallJitter = 10 * time.Millisecond

// A leaseClock counts time as soon as the monotonic clock or the wall clock has counted it. The first stands still
// while the machine is suspended, and the second can be set back, so neither alone may measure a lease.
type leaseClock struct {
	monotonic, wall func() time.Duration

	mutex sync.Mutex
	// offset is the wall clock minus the monotonic clock, as last seen.
	offset time.Duration
	// skipped is the time that only the wall clock has counted.
	skipped time.Duration
}

var (
	started = time.Now()
	clock   = &leaseClock{
		monotonic: func() time.Duration { return time.Since(started) },
		wall:      func() time.Duration { return time.Now().Round(0).Sub(started) },
	}
)

// now returns a reading. Only the differences between readings have a meaning.
func (c *leaseClock) now() time.Duration {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	// With only one monotonic reading, a pause between the readings would look like a jump of the wall clock.
	before, wall, after := c.monotonic(), c.wall(), c.monotonic()
	if ahead := wall - after - c.offset; ahead > 0 {
		c.skipped += ahead
		c.offset += ahead
	} else if wall-before < c.offset-wallJitter {
		c.offset = wall - before
	}
	return after + c.skipped
}

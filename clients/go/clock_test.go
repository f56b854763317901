package quorate

import (
	"testing"
	"time"
)

func TestLeaseClockCountsWhatEitherClockHasCounted(t *testing.T) {
	var monotonic, wall time.Duration
	tested := leaseClock{monotonic: func() time.Duration { return monotonic }, wall: func() time.Duration { return wall }}
	for _, step := range []struct {
		what                     string
		monotonic, wall, counted time.Duration
	}{
		{"both run", time.Second, time.Second, time.Second},
		{"a suspend", 0, time.Minute, time.Minute},
		{"the wall clock is set back", time.Second, -time.Hour, time.Second},
		{"a suspend after that", 0, time.Minute, time.Minute},
		{"both run again", time.Second, time.Second, time.Second},
	} {
		before := tested.now()
		monotonic += step.monotonic
		wall += step.wall
		if counted := tested.now() - before; counted != step.counted {
			t.Errorf("%s: counted %v, not %v", step.what, counted, step.counted)
		}
	}
}

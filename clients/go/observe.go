package quorate

import (
	"context"
	"time"
)

// A Holder is the oldest holder of a lock. The zero value means that nobody holds it.
type Holder struct {
	Owner string
	// Token is the fencing token.
	Token int64
}

// Observe calls onChange with the present holder of a lock, and again whenever the holder has changed. It may skip
// a holder that came and went quickly. It outlasts outages, and returns when ctx ends, onChange fails, or the
// cluster refuses the request.
func (c *Client) Observe(ctx context.Context, name string, onChange func(Holder) error) error {
	var known int64
	for isFirst := true; ; isFirst = false {
		startedAt := time.Now()
		wait := call{
			client: c, operation: "describe", fields: map[string]any{"lock": name, "knownToken": known},
			subject: "Observing " + name, waitUntil: startedAt.Add(forever),
		}
		if isFirst {
			wait.waitUntil = startedAt
		}
		description, failure := wait.run(ctx)
		if failure != nil {
			return failure
		}
		if !isFirst && *description.HolderToken == known {
			// A cache that answers at once must not cause a busy loop.
			sleep(ctx, hedgeTime-time.Since(startedAt))
			continue
		}
		known = *description.HolderToken
		holder := Holder{Token: known}
		for _, each := range description.Holders {
			if each.Token == known {
				holder = each
				break
			}
		}
		if err := onChange(holder); err != nil {
			return err
		}
	}
}

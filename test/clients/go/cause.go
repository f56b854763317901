//go:build go1.20

package main

import (
	"context"

	"quorate"
)

func init() {
	cause = func(ctx context.Context, _ *quorate.Lease) error { return context.Cause(ctx) }
}

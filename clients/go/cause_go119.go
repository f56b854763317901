//go:build !go1.20

package quorate

import "context"

// withCancelCause drops the cause, because Go 1.19 has no context.Cause. Lease.Err returns it in all versions.
func withCancelCause(parent context.Context) (context.Context, func(error)) {
	ctx, cancel := context.WithCancel(parent)
	return ctx, func(error) { cancel() }
}

package quorate

import (
	"errors"
	"fmt"
)

// Compare an error with these by errors.Is.
var (
	// ErrBusy means that others had the lock until the end of the wait.
	ErrBusy = errors.New("quorate: the lock is busy")
	// ErrLost means that the caller had the lock, and may have lost it.
	ErrLost = errors.New("quorate: the lock is lost")
)

// Error is the type of all errors that this package makes.
type Error struct {
	// Code and Reason are stable, and listed in docs/reference/errors.md. Reason may be empty.
	Code, Reason string
	Message      string
	// Err is the cause, such as the last error of a connection. It may be nil.
	Err error

	// status is that of a node's reply. It is 0 for all other errors, including the replies of proxies.
	status int
	// hadNoEffect means that the copy of a request that got this error has not taken effect, and never will.
	hadNoEffect bool
	// isMisconfigured means that the endpoint will keep failing until a person corrects something.
	isMisconfigured bool
}

func (e *Error) Error() string {
	if e.Reason == "" {
		return fmt.Sprintf("quorate: %s [%s]", e.Message, e.Code)
	}
	return fmt.Sprintf("quorate: %s [%s, %s]", e.Message, e.Code, e.Reason)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is matches ErrBusy and ErrLost.
func (e *Error) Is(target error) bool {
	return (target == ErrBusy && e.Reason == "lock-busy") || (target == ErrLost && e.Code == "LOCK_LOST")
}

func badOption(format string, arguments ...any) *Error {
	return &Error{Code: "BAD_OPTION", Message: fmt.Sprintf(format, arguments...)}
}

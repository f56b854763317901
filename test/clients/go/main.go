// The driver lets the scenes use the Go client. drivers.ts describes its input and output.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"quorate"
)

type task struct {
	Endpoints, Locks   []string
	TLS, Token, Owner  string
	TTLMs              int64
	TimeoutMs, DelayMs *int64
	Shared, Observe    bool
	Permits            quorate.Permits
}

type fields = map[string]any

// cause is context.Cause where Go has it.
var cause = func(_ context.Context, lease *quorate.Lease) error { return lease.Err() }

// A signal to the own process stops the main thread before that runs anything else.
func init() { runtime.LockOSThread() }

func main() {
	var given task
	must(json.Unmarshal([]byte(os.Args[1]), &given))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	report("done", describe(run(ctx, given)))
}

func run(ctx context.Context, given task) error {
	config := quorate.Config{Endpoints: given.Endpoints, TLS: given.TLS, Token: given.Token}
	client, err := quorate.New(config)
	if err != nil {
		return err
	}
	defer client.Close()
	if given.Observe {
		return client.Observe(ctx, given.Locks[0], func(holder quorate.Holder) error {
			report("holder", fields{"owner": holder.Owner, "token": holder.Token})
			return nil
		})
	}
	return client.WithLock(ctx, given.Locks[0], optionsOf(given), func(ctx context.Context, lease *quorate.Lease) error {
		shown := fmt.Sprintf("%[1]v %+[1]v %#[1]v %[2]v %+[2]v %#[2]v %[3]v %+[3]v %#[3]v %[4]v", config, client, lease, ctx)
		report("held", fields{"token": lease.Token(), "remainingMs": lease.Remaining().Milliseconds(), "shown": shown})
		return work(ctx, lease)
	})
}

func optionsOf(given task) quorate.Options {
	options := quorate.Options{
		TTL:  time.Duration(given.TTLMs) * time.Millisecond,
		Also: given.Locks[1:], Shared: given.Shared, Permits: given.Permits, Owner: given.Owner,
	}
	if given.TimeoutMs != nil {
		options.Timeout = time.Duration(*given.TimeoutMs) * time.Millisecond
		options.IfAvailable = options.Timeout == 0
	}
	if given.DelayMs != nil {
		options.Delay = time.Duration(*given.DelayMs) * time.Millisecond
	}
	return options
}

func work(ctx context.Context, lease *quorate.Lease) error {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		switch input.Text() {
		case "check":
			report("checked", fields{"isHeld": lease.Err() == nil})
		case "pause":
			must(syscall.Kill(os.Getpid(), syscall.SIGSTOP))
			report("checked", fields{"isHeld": ctx.Err() == nil})
		case "await-loss":
			<-ctx.Done()
			report("lost", describe(cause(ctx, lease)))
		case "fail":
			return errWork
		}
	}
	return nil
}

var errWork = errors.New("the work has failed")

func describe(err error) fields {
	result := fields{"kind": "ok", "hasErrorOfWork": errors.Is(err, errWork)}
	var failure *quorate.Error
	if errors.As(err, &failure) {
		result["code"], result["reason"], result["message"] = failure.Code, failure.Reason, failure.Error()
		if errors.As(failure.Err, &failure) {
			result["causeCode"] = failure.Code
		}
	}
	switch {
	case errors.Is(err, quorate.ErrLost):
		result["kind"] = "lost"
	case errors.Is(err, quorate.ErrBusy):
		result["kind"] = "busy"
	case errors.Is(err, context.Canceled):
		result["kind"] = "interrupted"
	case err != nil:
		result["kind"] = "failed"
	}
	return result
}

func report(event string, details fields) {
	details["event"] = event
	must(json.NewEncoder(os.Stdout).Encode(details))
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

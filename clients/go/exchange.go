package quorate

// This file sends one copy of a request to one node, and classifies the result.

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	connectTime  = 5 * time.Second
	bodyBytesMax = 1 << 20
	// statusCutByProxy is what some proxies reply when they give up on a request.
	statusCutByProxy = 499
)

// A reply has the fields of all replies that this package reads.
type reply struct {
	ID      string
	Token   int64
	ValidMs int64

	Released, Withdrawn *bool

	HolderToken *int64
	Holders     []Holder

	Code, Reason, Outcome, Message string

	// sentAt is the time of the lease clock before the copy that got this reply was sent.
	sentAt time.Duration
}

func (r *reply) answers(operation string) bool {
	switch operation {
	case "release":
		return r.Released != nil
	case "withdraw":
		return r.Withdrawn != nil
	case "describe":
		return r.HolderToken != nil
	default:
		return r.ID != "" && r.Token > 0
	}
}

func (r *reply) validUntil() time.Duration {
	return r.sentAt + time.Duration(r.ValidMs)*time.Millisecond
}

func (c *Client) exchange(ctx context.Context, node int, operation string, fields map[string]any) (*reply, *Error) {
	result := &reply{sentAt: clock.now()}
	request, err := newRequest(ctx, c.urls[node], operation, fields)
	if err != nil {
		return nil, connectionError(err)
	}
	if *c.token != "" {
		request.Header.Set("Authorization", "Bearer "+*c.token)
	}
	// Unlike an http.Client, the transport follows no redirect.
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, connectionError(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, bodyBytesMax))
	if err != nil {
		return nil, connectionError(err)
	}
	status := response.StatusCode
	isJSON := json.Unmarshal(body, result) == nil
	switch {
	case isJSON && status == http.StatusOK && result.answers(operation):
		return result, nil
	case isJSON && status >= 400 && result.Code != "" && result.Outcome != "":
		return nil, &Error{
			Code: result.Code, Reason: result.Reason, Message: result.Message,
			status: status, hadNoEffect: result.Outcome == "not-applied",
		}
	}
	// The body stays out of the message, because a proxy may quote the request in it.
	return nil, &Error{
		Code:            "NO_REPLICA",
		Message:         fmt.Sprintf("the reply to %s has the status %d, and is not from Quorate's lock API", operation, status),
		isMisconfigured: status >= 300 && !isTransient(status),
	}
}

func newRequest(ctx context.Context, base, operation string, fields map[string]any) (*http.Request, error) {
	address := base + "/v1/lock/" + operation
	if operation == "describe" {
		query := url.Values{}
		for name, value := range fields {
			query.Set(name, fmt.Sprint(value))
		}
		return http.NewRequestWithContext(ctx, http.MethodGet, address+"?"+query.Encode(), nil)
	}
	body, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err == nil {
		request.Header.Set("Content-Type", "application/json")
	}
	return request, err
}

func isTransient(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= statusCutByProxy
}

func connectionError(err error) *Error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		// Wrapping err would make it look as if the caller's context had ended.
		return &Error{Code: "NO_REPLICA", Message: "timed out"}
	}
	step := &net.OpError{}
	errors.As(err, &step)
	isTLS := step.Op == "remote error" ||
		errors.As(err, &x509.UnknownAuthorityError{}) || errors.As(err, &x509.HostnameError{}) ||
		errors.As(err, &x509.CertificateInvalidError{}) || errors.As(err, &tls.RecordHeaderError{})
	return &Error{
		Code: "NO_REPLICA", Message: err.Error(), Err: err,
		hadNoEffect: isTLS || step.Op == "dial", isMisconfigured: isTLS,
	}
}

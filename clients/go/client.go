// Package quorate takes the locks of a Quorate cluster over HTTP, and renews them in the background.
//
//	client, err := quorate.New(quorate.Config{Endpoints: []string{"127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"}})
//	if err != nil {
//		return err
//	}
//	return client.WithLock(ctx, "report", quorate.Options{}, func(ctx context.Context, lease *quorate.Lease) error {
//		return writeReport(ctx, lease.Token())
//	})
package quorate

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// Config says how to reach a cluster.
type Config struct {
	// Endpoints are the addresses of the nodes, or of a load balancer: host:port, or a URL.
	Endpoints []string
	// TLS is a folder with ca.crt and, for a client certificate, tls.crt and tls.key.
	TLS string
	// Token is a token whose --lock covers the locks.
	Token string
	// ErrorLog gets the failures that no call returns, such as an outage during a wait. The default is log.Default().
	ErrorLog *log.Logger
}

// String leaves out the token.
func (c Config) String() string {
	return fmt.Sprintf("quorate.Config{Endpoints: %q, TLS: %q}", c.Endpoints, c.TLS)
}

// GoString leaves out the token.
func (c Config) GoString() string { return c.String() }

// A Client is safe for concurrent use.
type Client struct {
	urls      []string
	transport *http.Transport
	// token is a pointer so that fmt prints only its address.
	token *string
	log   *log.Logger
	// preferred is the index of the node that has answered last.
	preferred atomic.Int32
}

// New checks the configuration and reads the certificates. It opens no connection.
func New(config Config) (*Client, error) {
	if len(config.Endpoints) == 0 {
		return nil, badOption("Endpoints is empty. List the addresses of the nodes.")
	}
	token := strings.TrimSpace(config.Token)
	isUnprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	if (token == "" && config.Token != "") || strings.IndexFunc(token, isUnprintable) >= 0 {
		return nil, badOption("The token is blank or malformed. Pass what `quorate token add` has printed.")
	}
	client := &Client{token: &token, log: config.ErrorLog}
	if client.log == nil {
		client.log = log.Default()
	}
	for index, endpoint := range config.Endpoints {
		base, problem := parseEndpoint(endpoint, config.TLS != "")
		if problem != "" {
			return nil, badOption("Endpoint %d %s.", index+1, problem)
		}
		client.urls = append(client.urls, base)
	}
	// This transport ignores HTTP_PROXY, which would send tokens and ids to a proxy that was meant for the internet.
	client.transport = &http.Transport{
		DialContext:         (&net.Dialer{Timeout: connectTime}).DialContext,
		TLSHandshakeTimeout: connectTime,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		MaxIdleConnsPerHost: 8,
		IdleConnTimeout:     time.Minute,
	}
	if config.TLS != "" {
		if err := loadTLS(client.transport.TLSClientConfig, config.TLS); err != nil {
			problem := badOption("The TLS folder %s cannot be used: %v.", config.TLS, err)
			problem.Err = err
			return nil, problem
		}
	}
	return client, nil
}

// Close closes the idle connections. It ends no lease and no wait.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// parseEndpoint does not quote the endpoint in a problem, because it may contain a password.
func parseEndpoint(endpoint string, hasTLS bool) (base, problem string) {
	endpoint = strings.TrimSpace(endpoint)
	if !strings.Contains(endpoint, "://") {
		if hasTLS {
			endpoint = "https://" + endpoint
		} else {
			endpoint = "http://" + endpoint
		}
	}
	const malformed = "must be host:port, or a URL with http or https and without a user or a query"
	parsed, err := url.Parse(endpoint)
	if err != nil || parsed.Hostname() == "" || parsed.User != nil || strings.ContainsAny(endpoint, "?#, ") {
		return "", malformed
	}
	scheme := map[string]string{"http": "http", "ws": "http", "https": "https", "wss": "https"}[parsed.Scheme]
	if scheme == "" {
		return "", malformed
	}
	if hasTLS && scheme == "http" {
		return "", "is not encrypted, although a TLS folder is given. Use https, or leave out the scheme"
	}
	parsed.Scheme = scheme
	return strings.TrimRight(parsed.String(), "/"), ""
}

func loadTLS(config *tls.Config, folder string) error {
	authority, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
	if err != nil {
		return err
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(authority) {
		return errors.New("ca.crt contains no certificate")
	}
	certificate, key := filepath.Join(folder, "tls.crt"), filepath.Join(folder, "tls.key")
	if isMissing(certificate) && isMissing(key) {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(certificate, key)
	config.Certificates = []tls.Certificate{pair}
	return err
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

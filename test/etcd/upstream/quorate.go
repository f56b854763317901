// main.ts lays this file into etcd's package `integration`. Each action on a member is a request to that process.
package integration

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func ask(action string, parameters url.Values) string {
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := web.Get(os.Getenv("QUORATE_CLUSTERS") + "/" + action + "?" + parameters.Encode())
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		panic(action + ": " + string(text))
	}
	return string(text)
}

func askOf(action string, members ...*member) string {
	parameters := url.Values{}
	for _, each := range members {
		parameters.Add("member", each.Name)
	}
	return ask(action, parameters)
}

// NewClusterByConfig returns a cluster of Quorate, which Launch starts.
func NewClusterByConfig(t testing.TB, config *ClusterConfig) *cluster { return &cluster{cfg: config} }

func (c *cluster) Launch(t testing.TB) {
	parameters := url.Values{"size": {strconv.Itoa(c.cfg.Size)}}
	if tls := c.cfg.ClientTLS; tls != nil {
		for name, file := range map[string]string{"etcdCa": tls.TrustedCAFile, "etcdCert": tls.CertFile, "etcdKey": tls.KeyFile} {
			path, _ := filepath.Abs(file)
			parameters.Set(name, path)
		}
	}
	// Each address names its member.
	for _, address := range strings.Split(ask("create", parameters), ",") {
		each := &member{
			grpcAddr:                 address,
			ClientTLSInfo:            c.cfg.ClientTLS,
			clientMaxCallSendMsgSize: c.cfg.ClientMaxCallSendMsgSize,
			clientMaxCallRecvMsgSize: c.cfg.ClientMaxCallRecvMsgSize,
		}
		each.Name, each.ElectionTicks, each.TickMs = address, electionTicks, 10
		c.Members = append(c.Members, each)
	}
}

func (c *cluster) waitLeader(t testing.TB, members []*member) int {
	index, _ := strconv.Atoi(askOf("untilLeader", members...))
	return index
}

func (m *member) Stop(testing.TB)          { askOf("stop", m) }
func (m *member) Terminate(testing.TB)     { askOf("stop", m) }
func (m *member) Restart(testing.TB) error { askOf("start", m); return nil }
func (m *member) WaitOK(testing.TB)        { askOf("untilReady", m) }
func (m *member) Pause()                   { askOf("cutOff", m) }
func (m *member) Resume()                  { askOf("reconnect", m) }
func (m *member) DropConnections()         { askOf("dropClients", m) }
func (m *member) PauseConnections()        { askOf("holdClients", m) }
func (m *member) UnpauseConnections()      { askOf("releaseClients", m) }
func (m *member) Blackhole()               { askOf("silence", m) }
func (m *member) Unblackhole()             { askOf("endSilence", m) }

// A node can only be cut off from all others. These tests cut off one member, or ask for two out of three.
func (m *member) InjectPartition(t testing.TB, others ...*member) {
	if len(others) == 1 {
		t.Fatal("a single link cannot be cut")
	}
	askOf("cutOff", m)
}

func (m *member) RecoverPartition(testing.TB, ...*member) { askOf("reconnect", m) }

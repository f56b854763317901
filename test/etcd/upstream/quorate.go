// main.ts lays this file into etcd's package `integration`.
package integration

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"go.etcd.io/etcd/clientv3"
	"google.golang.org/grpc"
)

// NewClusterV3 returns clients of a new cluster of Quorate.
func NewClusterV3(t testing.TB, config *ClusterConfig) *ClusterV3 {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := web.Get(fmt.Sprint(os.Getenv("QUORATE_CLUSTERS"), "/", config.Size))
	check(err)
	defer response.Body.Close()
	urls, err := io.ReadAll(response.Body)
	check(err)
	result := &ClusterV3{cluster: &cluster{cfg: config}}
	for _, url := range strings.Split(string(urls), ",") {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, DialOptions: []grpc.DialOption{grpc.WithBlock()}})
		check(err)
		result.clients = append(result.clients, client)
	}
	return result
}

// Package node starts kvstore for the test suites of etcd and Kubernetes.
package node

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

const startTimeout = 2 * time.Minute

// Node is one server process.
type Node struct {
	URL     string
	process *os.Process
	output  *bufio.Scanner
}

// Stop kills the process.
func (n *Node) Stop() { _ = n.process.Kill() }

// Start starts a new cluster, which ends with the test.
// KVSTORE_BIN is the program, and KVSTORE_PEER_PORTS has the ports for a cluster of several nodes.
func Start(t testing.TB, size int) (nodes []*Node) {
	t.Helper()
	ports := []string{"0"}
	var members []string
	if size > 1 {
		ports = strings.Split(os.Getenv("KVSTORE_PEER_PORTS"), ",")[:size]
		for i, port := range ports {
			members = append(members, fmt.Sprintf("n%d=127.0.0.1:%s", i+1, port))
		}
	}
	for i, port := range ports {
		flags := []string{"--id", fmt.Sprint("n", i+1), "--peer-addr", "127.0.0.1:" + port}
		if size > 1 {
			flags = append(flags, "--initial-cluster", strings.Join(members, ","))
		}
		nodes = append(nodes, spawn(t, flags))
	}
	for _, node := range nodes {
		node.URL = "http://" + readAddress(t, node.output)
	}
	for _, node := range nodes {
		waitUntilServing(t, node.URL)
	}
	return nodes
}

func spawn(t testing.TB, flags []string) *Node {
	const anyPort = "127.0.0.1:0"
	command := exec.Command(os.Getenv("KVSTORE_BIN"), append([]string{"server", "--data-dir", t.TempDir(),
		"--http-addr", anyPort, "--grpc-addr", anyPort, "--resp-addr", anyPort}, flags...)...)
	command.Env = []string{}
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	output, err := command.StdoutPipe()
	command.Stderr = command.Stdout
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
		if command.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Errorf("kvstore ended by itself: %v", command.ProcessState)
		}
	})
	return &Node{process: command.Process, output: bufio.NewScanner(output)}
}

func readAddress(t testing.TB, lines *bufio.Scanner) string {
	var log []string
	for lines.Scan() {
		log = append(log, lines.Text())
		if words := strings.Fields(lines.Text()); len(words) > 1 && words[0] == "grpc" {
			go func() {
				for lines.Scan() {
				}
			}()
			return words[1]
		}
	}
	t.Fatalf("kvstore did not start:\n%s", strings.Join(log, "\n"))
	return ""
}

func waitUntilServing(t testing.TB, url string) {
	for begin := time.Now(); time.Since(begin) < startTimeout; time.Sleep(20 * time.Millisecond) {
		response, err := http.Post(url+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"AA=="}`))
		if err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
			return
		}
	}
	t.Fatalf("%s does not serve the etcd API", url)
}

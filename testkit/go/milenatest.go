// Package milenatest starts Kafka brokers that last for one test, with free ports and temporary data.
//
// The programs milena and milena-sim must be on the PATH, unless MILENA and MILENA_SIM name them.
package milenatest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// Server has the addresses of a broker or a cluster. Those that it does not serve are empty.
type Server struct {
	// Bootstrap is the value for bootstrap.servers.
	Bootstrap string
	// These are the URLs of a broker's companions. A cluster has a Registry too.
	Registry, Connect, SQL, Console string
	// API is the URL at which a cluster takes faults.
	API string
}

// Fields is the body of a request to a cluster's API.
type Fields map[string]any

// Broker starts one broker, with flags of "milena test-broker". "--all" adds the companions.
func Broker(t testing.TB, flags ...string) Server {
	t.Helper()
	return start(t, "MILENA", "milena", append([]string{"test-broker"}, flags...))
}

// Cluster starts a simulated cluster that fails on command, with flags of "milena-sim serve".
func Cluster(t testing.TB, flags ...string) Server {
	t.Helper()
	return start(t, "MILENA_SIM", "milena-sim", append([]string{"serve", "--for-tests"}, flags...))
}

// Brokers returns the addresses in Bootstrap as a list.
func (s Server) Brokers() []string {
	return strings.Split(s.Bootstrap, ",")
}

// Call sends a request to a cluster's API, and returns its JSON. A refusal fails the test.
func (s Server) Call(t testing.TB, method, path string, fields Fields) []byte {
	t.Helper()
	if s.API == "" {
		t.Fatalf("milenatest: only a Cluster has an API")
	}

	var body bytes.Buffer
	if fields != nil {
		check(t, json.NewEncoder(&body).Encode(fields))
	}
	request, err := http.NewRequest(method, s.API+path, &body)
	check(t, err)
	request.Close = true

	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	check(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("milenatest: %s %s: %s", method, path, answer)
	}
	return answer
}

func start(t testing.TB, variable, program string, arguments []string) Server {
	t.Helper()
	if path := os.Getenv(variable); path != "" {
		program = path
	}

	var log bytes.Buffer
	command := exec.Command(program, arguments...)
	command.Stderr = &log
	// A SIGKILL for the runner's process group must not keep the server from removing its data.
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	// The server ends when this pipe closes, even if this process is killed.
	input, err := command.StdinPipe()
	check(t, err)
	output, err := command.StdoutPipe()
	check(t, err)
	check(t, command.Start())

	stop := func() error {
		input.Close()
		return command.Wait()
	}

	var server Server
	if json.NewDecoder(output).Decode(&server) != nil {
		status := stop()
		t.Fatalf("%s has not started: %v\n%s", program, status, &log)
	}

	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Errorf("%s has failed: %v", program, err)
		}
		if t.Failed() {
			t.Logf("the log of %s:\n%s", program, &log)
		}
	})
	return server
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("milenatest: %v", err)
	}
}

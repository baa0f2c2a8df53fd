package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"
)

// object is a JSON object.
type object = map[string]any

// process is a program that runs in the background.
type process struct {
	cmd  *exec.Cmd
	log  string        // file with the program's output
	done chan struct{} // closed when the program has exited
}

// startProcess starts cmd and writes its output to the file log.
func startProcess(cmd *exec.Cmd, log string) (*process, error) {
	f, err := os.Create(log) //nolint:gosec // in the run's own folder
	if err != nil {
		return nil, err
	}
	cmd.Stdout = f
	cmd.Stderr = f
	err = cmd.Start()
	_ = f.Close() // the program has its own descriptor
	if err != nil {
		return nil, err
	}
	p := &process{cmd, log, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // await reports an early exit
		close(p.done)
	}()
	return p, nil
}

func (p *process) stop() {
	_ = p.cmd.Process.Kill() // fails only if the program has exited
	<-p.done
}

// startLimit is how long a program may take to get ready.
const startLimit = 10 * time.Minute

// await calls ready until it succeeds. It fails if the program exits first.
func (p *process) await(ctx context.Context, ready func() error) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for {
		err := ready()
		if err == nil {
			return nil
		}
		select {
		case <-p.done:
			return fmt.Errorf("%s has exited; see %s", p.cmd.Path, p.log)
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready; see %s: %w", p.cmd.Path, p.log, err)
		case <-time.After(time.Second):
		}
	}
}

func listenOnLoopback(ctx context.Context) (net.Listener, string, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	_, port, err := net.SplitHostPort(l.Addr().String())
	return l, port, err
}

// portsTried counts the ports that findFreePort has tried, so that no two programs get the same.
var portsTried atomic.Int32

// findFreePort looks below the ephemeral ports, which an outgoing connection could take before the program listens.
func findFreePort(ctx context.Context) (string, error) {
	const first, count = 24000, 1000
	for n := portsTried.Add(1); n < count; n = portsTried.Add(1) {
		port := strconv.Itoa(first + int(n))
		if l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:"+port); err == nil {
			return port, l.Close()
		}
	}
	return "", errors.New("there is no free port")
}

// api calls a JSON API.
type api struct {
	client *http.Client
	base   string
	token  string // bearer token, or ""
}

// call sends in as JSON and decodes the response into out. Both may be nil. Any status but 2xx is an error.
func (a api) call(ctx context.Context, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, a.base+path, &body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
	}
	text, err := send(a.client, req)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(text, out)
}

// send returns the body of a 2xx response.
func send(client *http.Client, req *http.Request) ([]byte, error) {
	resp, err := client.Do(req) //nolint:gosec // to a program that this command started
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(resp.Body)
	if err = errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: %s: %.600s", req.Method, req.URL.Path, resp.Status, text)
	}
	return text, nil
}

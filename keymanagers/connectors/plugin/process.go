package plugin

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	sdk "github.com/keyraft/keyraft/sdk/plugin"
)

const (
	startLimit    = 10 * time.Second
	callLimit     = 20 * time.Second // a plug-in that takes longer is killed
	responseLimit = 1 << 20          // bytes
	firstPause    = time.Second      // restart backoff, doubled each time
	longPause     = time.Minute
	idleLimit     = 10 * time.Minute // an idle plug-in is stopped after this time
)

// Program is a connector plug-in executable that the node's configuration allows to run.
type Program struct {
	Name   string
	Path   string
	SHA256 []byte   // a file with another checksum is not started
	Env    []string // "NAME=value"; it inherits no variable of the node
}

var form = lazyregexp.New(`^([a-z][a-z0-9-]{0,31})=(/[^,@]+)@sha256:([0-9a-f]{64})$`)

// ParsePrograms parses the list of allowed plug-ins. Each item has the form NAME=/PATH@sha256:HEX.
func ParsePrograms(list []string) ([]Program, error) {
	var out []Program
	for _, text := range list {
		part := form.FindStringSubmatch(text)
		if part == nil || filepath.Clean(part[2]) != part[2] {
			return nil, fmt.Errorf("%q is not a program with its checksum (NAME=/PATH@sha256:HEX)", text)
		}
		sum, err := hex.DecodeString(part[3])
		if err != nil {
			return nil, err
		}
		out = append(out, Program{Name: part[1], Path: part[2], SHA256: sum})
	}
	return out, nil
}

// process manages the child process of a connector plug-in. It starts the process on demand and stops it when
// idle. It is safe for concurrent use.
type process struct {
	Program
	limit time.Duration // of one call

	mu      sync.Mutex
	client  *plugin.Client
	service sdk.ConnectorClient
	pause   time.Duration
	since   time.Time // of the last start
	calls   int       // under way
	idle    *time.Timer
}

// acquireService returns the plug-in's gRPC client and starts the process if necessary. The caller must call
// the method p.done afterwards, even after an error.
func (p *process) acquireService() (sdk.ConnectorClient, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.calls++
	if p.idle != nil {
		p.idle.Stop()
	}
	if p.client != nil && !p.client.Exited() {
		return p.service, nil
	}

	if wait := time.Until(p.since.Add(p.pause)); p.client != nil && wait > 0 {
		return nil, fmt.Errorf("it has exited; it is started again in %s", wait.Round(time.Second))
	}
	if p.pause = min(p.pause*2, longPause); p.pause == 0 || time.Since(p.since) > longPause {
		p.pause = firstPause
	}
	p.since = time.Now()

	cmd := exec.Command(p.Path) // the checksum is checked first
	cmd.Env = slices.Clone(p.Env)
	cmd.Dir = filepath.Dir(p.Path)
	p.client = plugin.NewClient(&plugin.ClientConfig{
		HandshakeConfig: sdk.HandshakeConfig(), Plugins: plugin.PluginSet{sdk.Name: &sdk.Bridge{}},
		AllowedProtocols: []plugin.Protocol{plugin.ProtocolGRPC},
		Cmd:              cmd, SkipHostEnv: true, // keep the node's secrets out of its environment
		SecureConfig: &plugin.SecureConfig{Checksum: p.SHA256, Hash: sha256.New()}, AutoMTLS: true,
		StartTimeout: startLimit, Logger: hclog.NewNullLogger(),
	})

	rpc, err := p.client.Client()
	if err != nil {
		p.client.Kill()
		if errors.Is(err, plugin.ErrChecksumsDoNotMatch) {
			return nil, errors.New("its file isn't the one that the operator allows: the checksum differs")
		}
		return nil, fmt.Errorf("it doesn't start: %w", err)
	}
	service, err := rpc.Dispense(sdk.Name)
	if err != nil {
		p.client.Kill()
		return nil, fmt.Errorf("it serves no connector: %w", err)
	}
	p.service = service.(sdk.ConnectorClient)
	return p.service, nil
}

// done ends one use of the plug-in, and starts the idle timer after the last use. Call it after every
// acquireService, even one that failed.
func (p *process) done() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.calls--; p.calls == 0 {
		p.idle = time.AfterFunc(idleLimit, p.stopIfIdle)
	}
}

// stopIfIdle stops the process if no call is running. The next call restarts it without backoff.
func (p *process) stopIfIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.calls > 0 || p.client == nil || p.client.Exited() {
		return
	}
	p.client.Kill()
	p.client = nil
	p.pause = 0
}

// stop terminates the plug-in process. The next call to the plug-in starts it again.
func (p *process) stop() {
	p.mu.Lock()
	client := p.client
	p.mu.Unlock()
	if client != nil {
		client.Kill()
	}
}

// rpcMethod is a method of sdk.ConnectorClient.
type rpcMethod[In, Out any] func(sdk.ConnectorClient, context.Context, *In, ...grpc.CallOption) (*Out, error)

// callPlugin makes one plug-in call and kills the process on a timeout. It redacts secrets from the plug-in's
// error message.
func callPlugin[In, Out any](
	ctx context.Context, p *process, manager string, secrets []string, call rpcMethod[In, Out], in *In,
) (*Out, error) {
	failure := &keymanagers.Error{KeyManager: manager, Call: "plug-in " + p.Name, Kind: keymanagers.ErrUnreachable}
	defer p.done()
	service, err := p.acquireService()
	if err != nil {
		failure.Detail = err.Error()
		return nil, failure
	}

	// Use a timer, not a deadline: gRPC would pass a deadline to the plug-in, where it could expire first.
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(p.limit, cancel).Stop()
	out, err := call(service, limited, in, grpc.MaxCallRecvMsgSize(responseLimit))
	if err == nil {
		return out, nil
	}

	if limited.Err() != nil && ctx.Err() == nil {
		p.stop()
		failure.Detail = fmt.Sprintf("no answer within %s; it was ended", p.limit)
		return nil, failure
	}

	s := status.Convert(err)
	failure.Detail = keymanagers.SanitizeMessage(s.Message(), secrets)
	switch s.Code() {
	case codes.InvalidArgument:
		if field, detail, ok := strings.Cut(failure.Detail, ": "); ok {
			return nil, &validation.FieldError{Field: field, Detail: detail}
		}
		failure.Kind = keymanagers.ErrRefused
	case codes.NotFound:
		failure.Kind = keymanagers.ErrNoClient
	case codes.Unauthenticated, codes.PermissionDenied:
		failure.Kind = keymanagers.ErrCredentials
	case codes.FailedPrecondition, codes.AlreadyExists, codes.OutOfRange:
		failure.Kind = keymanagers.ErrRefused
	case codes.ResourceExhausted:
		failure.Kind = keymanagers.ErrBusy
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
	default:
		failure.Kind = keymanagers.ErrBadResponse
	}
	return nil, failure
}

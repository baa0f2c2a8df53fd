package applications_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/teststate"
	"github.com/keyraft/keyraft/tokens"
)

// errDead is returned by a node that the test has killed.
var errDead = errors.New("this node is dead")

// testEnv is a node with one fake third-party key manager that stores clients in memory.
type testEnv struct {
	t    testing.TB
	node *testnode.Node
	apps *applications.Service
	stop func()
	dead bool

	clients   map[string]keymanagers.Client // at the third party, by id
	creations int
	// nextFault returns the fault for the next connector call: "", "refused", "down", "lost" (applied, but no
	// response) or "killed" (applied, then the node dies).
	nextFault    func() string
	onList       func() // called when clients are listed
	issuesTokens bool   // the connector issues tokens and records the secrets used
	usedSecrets  []string
	connector    keymanagers.Connector // replaces the fake connector if set
}

func newTestEnv(t testing.TB) *testEnv {
	s := &testEnv{t: t, clients: map[string]keymanagers.Client{}, nextFault: func() string { return "" }}
	s.node = testnode.New(t, testnode.Options{Before: func(command.Command) error {
		if s.dead {
			return errDead
		}
		return nil
	}})
	s.node.MustPropose(t, &command.PutKeyManager{KeyManager: &state.KeyManager{
		Tenant: "default", Name: "corp", Type: "shelf", Issuer: "https://corp.example", Registration: true,
		TokenGeneration: true, OutOfBand: true,
	}})
	s.start()
	t.Cleanup(func() { s.stop() })
	return s
}

// start simulates a new node on the same state.
func (s *testEnv) start() {
	seals := func(_ *state.View, label string, plain []byte) (string, error) {
		return base64.StdEncoding.EncodeToString([]byte(label + "\x00" + string(plain))), nil
	}
	opens := func(_ *state.View, label, sealed string) ([]byte, error) {
		raw, err := base64.StdEncoding.DecodeString(sealed)
		return raw[min(len(raw), len(label)+1):], err
	}
	registry, err := keymanagers.NewRegistry(keymanagers.RegistryConfig{
		Vendors:  []keymanagers.Vendor{{Type: "shelf", DisplayName: "Shelf", Prototype: (*fakeConnector)(nil), New: s.connect}},
		Outbound: outbound.New(outbound.Config{}), Seal: seals, Open: opens,
		Issuer: func(*state.View, string) (string, error) { return testnode.Issuer, nil }, TenantOf: tokens.TenantOf,
	})
	require.NoError(s.t, err)
	s.apps, err = applications.New(applications.Config{
		Registry: registry, View: s.node.View, Propose: s.node.Propose, Now: s.node.Now, Seal: seals, Open: opens,
		Log: slog.New(slog.DiscardHandler),
	})
	require.NoError(s.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var runs sync.WaitGroup
	runs.Go(func() { s.apps.Run(ctx) })
	s.stop = func() { cancel(); runs.Wait() }
	s.dead = false
}

func (s *testEnv) connect(keymanagers.Config) (keymanagers.Connector, error) {
	if s.connector != nil {
		return s.connector, nil
	}
	if s.issuesTokens {
		return &fakeTokenConnector{&fakeConnector{s}}, nil
	}
	return &fakeConnector{s}, nil
}

// fakeTokenConnector is a fakeConnector that issues tokens, so Keyraft stores its clients' secrets.
type fakeTokenConnector struct{ *fakeConnector }

func (m *fakeTokenConnector) Token(_ context.Context, client keymanagers.Client, _ []string) (keymanagers.Token, error) {
	m.usedSecrets = append(m.usedSecrets, client.Secret.Reveal())
	return keymanagers.Token{AccessToken: "token"}, nil
}

func (s *testEnv) view() *state.View { return s.node.FSM.View() }

// fakeConnector is an in-memory connector. As the contract requires, creating a client with an existing name
// reuses that client.
type fakeConnector struct{ *testEnv }

// withFault runs or skips work according to the next fault.
func (s *fakeConnector) withFault(work func() error) error {
	switch s.nextFault() {
	case "refused":
		return fmt.Errorf("%w: no", keymanagers.ErrRefused)
	case "down":
		return keymanagers.ErrUnreachable
	case "lost":
		_ = work()
		return keymanagers.ErrUnreachable
	case "killed":
		_ = work()
		s.dead = true
		return errDead
	}
	return work()
}

func (s *fakeConnector) withNewSecret(c keymanagers.Client) keymanagers.Client {
	s.creations++
	c.Secret = seal.Secret("secret-" + strconv.Itoa(s.creations))
	s.clients[c.ID] = c
	return c
}

func (s *fakeConnector) Create(_ context.Context, want keymanagers.Client) (out keymanagers.Client, err error) {
	err = s.withFault(func() error {
		for _, c := range s.clients {
			if c.Name == want.Name {
				want.ID = c.ID
			}
		}
		if want.ID == "" {
			s.creations++
			want.ID = "client-" + strconv.Itoa(s.creations)
		}
		out = s.withNewSecret(want)
		return nil
	})
	return out, err
}

func (s *fakeConnector) findClient(client keymanagers.Client) (keymanagers.Client, error) {
	c, ok := s.clients[client.ID]
	if !ok {
		return c, keymanagers.ErrNoClient
	}
	return c, nil
}

func (s *fakeConnector) Read(_ context.Context, client keymanagers.Client) (out keymanagers.Client, err error) {
	err = s.withFault(func() error { out, err = s.findClient(client); return err })
	return out, err
}

func (s *fakeConnector) Update(_ context.Context, want keymanagers.Client) (out keymanagers.Client, err error) {
	err = s.withFault(func() error {
		out, err = s.findClient(want)
		if err == nil {
			out.GrantTypes = want.GrantTypes
			s.clients[out.ID] = out // includes the secret, as many servers' responses do
		}
		return err
	})
	return out, err
}

func (s *fakeConnector) Delete(_ context.Context, client keymanagers.Client) error {
	return s.withFault(func() error {
		_, err := s.findClient(client)
		delete(s.clients, client.ID)
		return err
	})
}

func (s *fakeConnector) RotateSecret(_ context.Context, client keymanagers.Client) (out keymanagers.Client, err error) {
	err = s.withFault(func() error {
		if out, err = s.findClient(client); err == nil {
			out = s.withNewSecret(out)
		}
		return err
	})
	return out, err
}

func (s *fakeConnector) List(_ context.Context, fn func(keymanagers.Client) error) error {
	return s.withFault(func() error {
		if s.onList != nil {
			s.onList()
		}
		for _, c := range s.clients {
			if err := fn(c); err != nil {
				return err
			}
		}
		return nil
	})
}

// simulation performs random developer actions and records the secrets returned.
type simulation struct {
	*testEnv
	rng           *rand.Rand
	dev           *applications.Developer
	apps          []string
	secrets       map[string]string // by consumer key
	failedUpdates map[string]bool   // by key; its developer has seen an error, and must repeat the update
	seenSecrets   map[string]bool   // secrets returned in any response
}

func (d *simulation) recordSecret(k *applications.Key, err error) error {
	if err != nil || k.Secret == "" {
		return err
	}
	secret := k.Secret.Reveal()
	if d.seenSecrets[secret] {
		d.t.Errorf("the secret of %s was told twice", k.GetId())
	}
	d.seenSecrets[secret], d.secrets[k.GetConsumerKey()] = true, secret
	return nil
}

func (d *simulation) randomKeyInput(kind string) *applications.KeyInput {
	grants := [][]string{{"client_credentials"}, {"password"}, {"client_credentials", "password"}}
	return &applications.KeyInput{KeyManager: "corp", KeyType: kind, GrantTypes: grants[d.rng.IntN(len(grants))]}
}

// doRandomAction performs one action. The invariants must hold whatever its outcome.
func (d *simulation) doRandomAction() string {
	ctx, v := d.t.Context(), d.view()
	at := d.rng.IntN(len(d.apps))
	app := d.apps[at]
	kind := []string{applications.Production, applications.Sandbox}[d.rng.IntN(2)]
	keys, err := d.testEnv.apps.ListKeys(v, d.dev, app)
	require.NoError(d.t, err)

	if d.rng.IntN(10) < 4 || len(keys) == 0 {
		return traceLine("generate", kind, d.recordSecret(d.testEnv.apps.GenerateKey(ctx, v, d.dev, app, d.randomKeyInput(kind))))
	}

	k := keys[d.rng.IntN(len(keys))]
	switch d.rng.IntN(8) {
	case 0, 1:
		err = d.recordSecret(d.testEnv.apps.UpdateKey(ctx, v, d.dev, app, k.GetId(), d.randomKeyInput(kind)))
		d.failedUpdates[k.GetId()] = err != nil
		return traceLine("change", k.GetId(), err)
	case 2, 3:
		return traceLine("regenerate", k.GetId(), d.recordSecret(d.testEnv.apps.RegenerateSecret(ctx, v, d.dev, app, k.GetId())))
	case 4:
		_, err = d.testEnv.apps.CleanUp(ctx, v, d.dev, app, k.GetId())
		return traceLine("clean up", k.GetId(), err)
	case 5:
		_, err = d.testEnv.apps.DeleteKey(ctx, v, d.dev, app, k.GetId())
		return traceLine("remove", k.GetId(), err)
	case 6:
		if err = d.testEnv.apps.Delete(ctx, v, d.dev, app, 0); err == nil {
			d.apps[at] = d.createApplication()
		}
		return traceLine("delete", app, err)
	}

	d.node.AdvanceClock(time.Duration(d.rng.IntN(60)) * time.Minute)
	return traceLine("pending-changes", d.testEnv.apps.RunPendingChanges(ctx))
}

func traceLine(what string, args ...any) string { return what + " " + fmt.Sprintln(args...) }

func (d *simulation) createApplication() string {
	id, err := d.testEnv.apps.Create(d.t.Context(), d.view(), d.dev, &applications.Input{Name: "Orders"})
	require.NoError(d.t, err)
	return id
}

// checkInvariants describes a violated invariant, or returns "". Every created key must have its client, and
// client names must be unique.
func (d *simulation) checkInvariants() (violation string) {
	names := map[string]int{}
	for _, c := range d.clients {
		if names[c.Name]++; names[c.Name] > 1 {
			return "two clients are called " + c.Name
		}
	}
	for _, app := range d.apps {
		keys, err := d.view().ApplicationKeys("default", app)
		if err != nil {
			return err.Error()
		}
		for _, k := range keys {
			isComplete := k.GetState() == state.KeyCreated
			if c, ok := d.clients[k.GetConsumerKey()]; isComplete && (!ok || c.Name != k.GetClientName()) {
				return fmt.Sprintf("key %s is %s %s, and its client %q is not there", k.GetId(), k.GetState(), k.GetStep(), k.GetConsumerKey())
			}
		}
	}
	return ""
}

// recoverAndCompare clears all faults, retries unfinished steps, and checks that both sides match.
func (d *simulation) recoverAndCompare() {
	ctx := d.t.Context()
	d.nextFault = func() string { return "" }
	d.node.AdvanceClock(time.Hour)
	for range 3 {
		d.node.AdvanceClock(time.Hour)
		require.NoError(d.t, d.testEnv.apps.RunPendingChanges(ctx))
	}
	assert.Empty(d.t, d.view().PendingChanges(""), "owed after all is well")

	var keys []string
	for _, app := range d.apps {
		all, err := d.testEnv.apps.ListKeys(d.view(), d.dev, app)
		require.NoError(d.t, err)
		for _, k := range all {
			isSettled := k.GetState() == state.KeyCreated && !d.failedUpdates[k.GetId()]
			if c := d.clients[k.GetConsumerKey()]; isSettled && !slices.Equal(c.GrantTypes, k.GetGrantTypes()) {
				d.t.Errorf("key %s has %v, its client %v", k.GetId(), k.GetGrantTypes(), c.GrantTypes)
			}

			ask := &applications.KeyInput{KeyManager: "corp", KeyType: k.GetKeyType(), GrantTypes: []string{"password"}}
			if k.GetState() == state.KeyFailed && k.GetStep() == "register" {
				err = d.recordSecret(d.testEnv.apps.GenerateKey(ctx, d.view(), d.dev, app, ask))
			} else {
				err = d.recordSecret(d.testEnv.apps.UpdateKey(ctx, d.view(), d.dev, app, k.GetId(), ask))
			}
			if err != nil {
				d.t.Errorf("%s %s can't be repeated: %v", k.GetState(), k.GetStep(), err)
				continue
			}

			k, err = teststate.Required(d.view().ApplicationKey("default", app, k.GetId()))
			require.NoError(d.t, err)
			c := d.clients[k.GetConsumerKey()]
			if !slices.Equal(c.GrantTypes, ask.GrantTypes) {
				d.t.Errorf("key %s asks for %v, its client has %v", k.GetId(), ask.GrantTypes, c.GrantTypes)
			}

			if d.secrets[c.ID] != c.Secret.Reveal() { // a response was lost; the next call returns the secret or creates a new one
				if err := d.recordSecret(d.testEnv.apps.GenerateKey(ctx, d.view(), d.dev, app, ask)); err != nil {
					err = d.recordSecret(d.testEnv.apps.RegenerateSecret(ctx, d.view(), d.dev, app, k.GetId()))
					if err != nil {
						d.t.Errorf("no secret for %s: %v", k.GetId(), err)
					}
				}
			}
			if d.secrets[c.ID] != d.clients[c.ID].Secret.Reveal() {
				d.t.Errorf("the developer of %s has %q, its client %q", k.GetId(), d.secrets[c.ID], d.clients[c.ID].Secret.Reveal())
			}

			keys = append(keys, k.GetConsumerKey())
		}
	}

	assert.Len(d.t, keys, len(d.clients), "%v", d.clients)
}

// TestKeysStayConsistentUnderRandomFaults randomizes developer actions, third-party faults and node crashes. It compares
// Keyraft with the third party after each step and at the end.
func TestKeysStayConsistentUnderRandomFaults(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			s := newTestEnv(t)
			d := &simulation{testEnv: s, rng: rand.New(rand.NewPCG(seed, 6)), dev: &applications.Developer{Tenant: "default", Admin: true},
				secrets: map[string]string{}, seenSecrets: map[string]bool{}, failedUpdates: map[string]bool{}}
			d.apps = []string{d.createApplication(), d.createApplication()}
			s.nextFault = func() string {
				return []string{"", "", "", "", "", "", "refused", "down", "lost", "killed"}[d.rng.IntN(10)]
			}

			var story []string
			for range 50 {
				story = append(story, d.doRandomAction())
				if s.dead {
					s.stop()
					s.start()
					story = append(story, "— killed —\n")
					s.node.AdvanceClock(time.Duration(d.rng.IntN(60)) * time.Second)
				}
				if violation := d.checkInvariants(); violation != "" {
					t.Errorf("%s, after\n%s", violation, strings.Join(story, ""))
					return
				}
			}

			d.recoverAndCompare()
			if t.Failed() {
				t.Log(strings.Join(story, ""))
			}
		})
	}
}

// TestReconcileTakesNoNewKeyForAnOrphan checks that a key created while clients are being listed is not reported as
// an orphan.
func TestReconcileTakesNoNewKeyForAnOrphan(t *testing.T) {
	t.Parallel()
	s, ctx := newTestEnv(t), t.Context()
	dev := &applications.Developer{Tenant: "default", Admin: true}
	app, err := s.apps.Create(ctx, s.view(), dev, &applications.Input{Name: "Orders"})
	require.NoError(t, err)
	s.onList = func() {
		s.onList = nil
		_, err := s.apps.GenerateKey(ctx, s.view(), dev, app, &applications.KeyInput{KeyManager: "corp", KeyType: applications.Production})
		assert.NoError(t, err)
	}
	found, _, err := s.apps.ReconcileKeys(ctx, s.view(), "default", "corp", true)
	require.NoError(t, err)
	require.Empty(t, found)
	require.Len(t, s.clients, 1)

	// The leader detects differences a day after the last check, but does not repair them.
	for _, c := range s.clients {
		c.ID = "stray"
		c.Name = c.Name + "gone"
		s.clients = map[string]keymanagers.Client{c.ID: c}
	}
	for _, pause := range []time.Duration{0, time.Minute, time.Hour, time.Minute} {
		s.node.AdvanceClock(pause)
		require.NoError(t, s.apps.RunCompare(ctx))
		metrics := s.apps.CollectMetrics(s.view())
		assert.Equal(t, metrics.OnlyHere == 1, metrics.OnlyThere == 1, "both differences appear together: %+v", metrics)
		if pause == 0 {
			assert.Zero(t, metrics.OnlyHere)
		}
	}
	f := s.apps.CollectMetrics(s.view())
	assert.Equal(t, 1, f.OnlyHere, "after a comparison")
	assert.Len(t, s.clients, 1, "after a comparison")
}

// BenchmarkList reads a page of a hundred out of 100,000 applications, at its beginning, in
// the middle and at its end; all belong to one developer.
func BenchmarkList(b *testing.B) {
	s := newTestEnv(b)
	const all, page = 100_000, 100
	for i := range all {
		s.node.MustPropose(b, &command.PutApplication{Application: &state.Application{
			Tenant: "default", Id: fmt.Sprintf("a%06d", i), Name: "Orders", Description: "Sells things", Owner: "u1", Groups: []string{"staff"},
		}})
	}
	v := s.view()
	for name, dev := range map[string]*applications.Developer{
		"administrator": {Tenant: "default", Admin: true}, "developer": {Tenant: "default", Owner: "u1", Groups: []string{"staff"}},
	} {
		for _, after := range []string{"", "a050000", "a099899"} {
			b.Run(name+"/after "+after, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if found, _, err := s.apps.List(v, dev, state.Query{After: after, Limit: page}); err != nil || len(found) != page {
						b.Fatal(len(found), err)
					}
				}
			})
		}
	}
}

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/keyraft/keyraft/internal/oauth"
)

// savedLogin holds the tokens of "keyraft login" for one tenant of one cluster.
type savedLogin struct {
	Nodes     []string `json:"nodes"`
	Prefix    string   `json:"tenant_path,omitempty"`
	Access    string   `json:"access_token"`
	Refresh   string   `json:"refresh_token"`
	Scope     string   `json:"scope"`
	RefreshAt int64    `json:"refresh_at"` // Unix seconds, a while before the access token expires
}

func (l *savedLogin) isDue() bool { return time.Now().Unix() >= l.RefreshAt }

// keepOwn returns those of the nodes that the login was made for. Any other may belong to somebody else, and must not get its tokens.
func (l *savedLogin) keepOwn(nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !slices.Contains(l.Nodes, node) })
}

type savedLogins []*savedLogin

// find returns the login for a tenant at any of the nodes, or nil.
func (all savedLogins) find(nodes []string, prefix string) *savedLogin {
	for _, login := range all {
		if login == nil || login.Prefix != prefix {
			continue
		}
		if len(login.keepOwn(nodes)) > 0 {
			return login
		}
	}
	return nil
}

// loginFile is the path of the file with the user's logins, or "" if she has no home folder.
type loginFile string

func findLoginFile(c console) loginFile {
	folder := cmp.Or(c.getenv("XDG_CONFIG_HOME"), c.getenv("AppData"))
	if home := c.getenv("HOME"); folder == "" && home != "" {
		folder = filepath.Join(home, ".config")
	}
	if folder == "" {
		return ""
	}
	return loginFile(filepath.Join(folder, "keyraft", "logins.json"))
}

// read needs no lock, because a write replaces the whole file at once.
func (f loginFile) read() (savedLogins, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read your logins: %w", err)
	}

	var all savedLogins
	if json.Unmarshal(text, &all) != nil {
		return nil, fmt.Errorf("%s is damaged; delete it, and run 'keyraft login'", f)
	}
	return all, nil
}

// update replaces the login for a's cluster and tenant with the result of change. nil stands for no login. Other commands
// wait meanwhile: the server would take a second use of a refresh token for theft.
func (f loginFile) update(ctx context.Context, a *api, change func(old *savedLogin) (*savedLogin, error)) error {
	unlock, err := f.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	all, err := f.read()
	if err != nil {
		return err
	}
	old := all.find(a.nodes, a.prefix)
	next, err := change(old)
	if err != nil || next == old {
		return err
	}

	all = slices.DeleteFunc(all, func(login *savedLogin) bool { return login == old })
	if next != nil {
		all = append(all, next)
	}
	if err := f.write(all); err != nil {
		return fmt.Errorf("save your login: %w", err)
	}
	return nil
}

func (f loginFile) lock(ctx context.Context) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(string(f)), 0o700); err != nil {
		return nil, fmt.Errorf("save your login: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	held := flock.New(string(f) + ".lock")
	if _, err := held.TryLockContext(ctx, 20*time.Millisecond); err != nil {
		return nil, fmt.Errorf("lock %s: %w", f, err)
	}
	return func() { _ = held.Unlock() }, nil // the end of the process releases it too
}

func (f loginFile) write(all savedLogins) error {
	text, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	next, err := os.CreateTemp(filepath.Dir(string(f)), ".logins-*") // with the mode 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(next.Name()) }() // it is gone after the rename

	_, err = next.Write(text)
	if err := errors.Join(err, next.Sync(), next.Close()); err != nil {
		return err
	}
	return os.Rename(next.Name(), string(f))
}

// activeLogin gives a command the access token of a saved login. It is safe for concurrent use.
type activeLogin struct {
	file   loginFile
	issuer *api // for the login's own tenant, without credentials

	mu    sync.Mutex
	saved *savedLogin
}

// useSavedLogin makes a's requests carry the token of "keyraft login", if there is one. That of an operator is good for every tenant.
func (a *api) useSavedLogin() error {
	file := findLoginFile(a.io)
	all, err := file.read()
	if err != nil {
		return err
	}

	saved := all.find(a.nodes, a.prefix)
	if other := all.find(a.nodes, ""); saved == nil && other != nil && slices.Contains(strings.Fields(other.Scope), oauth.ScopeCluster) {
		saved = other
	}
	if saved == nil {
		return nil
	}

	own := saved.keepOwn(a.nodes)
	if len(own) < len(a.nodes) {
		a.io.warn(oneLine("Your login is only for " + strings.Join(own, ", ") + "; to use the other addresses too, run 'keyraft login' with all."))
	}
	a.nodes = own

	issuer := *a
	issuer.prefix = saved.Prefix
	a.login = &activeLogin{file: file, issuer: &issuer, saved: saved}
	a.token = newSecret(saved.Access)
	return nil
}

var errLoginEnded = errors.New("your login has ended; run 'keyraft login'")

// accessToken returns the token, after a refresh if that is due.
func (l *activeLogin) accessToken(ctx context.Context) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.saved.isDue() {
		err := l.file.update(ctx, l.issuer, func(old *savedLogin) (*savedLogin, error) {
			next, err := l.refresh(ctx, old)
			l.saved = cmp.Or(next, l.saved)
			return next, err
		})
		if err != nil {
			return "", err
		}
	}
	return l.saved.Access, nil
}

// refresh returns old itself if another command has refreshed it meanwhile.
func (l *activeLogin) refresh(ctx context.Context, old *savedLogin) (*savedLogin, error) {
	switch {
	case old != nil && !old.isDue():
		return old, nil
	case old == nil || old.Refresh == "":
		return nil, errLoginEnded
	}

	// An interrupt must not lose the answer, which has the only valid refresh token.
	form := url.Values{"grant_type": {string(oauth.GrantRefreshToken)}, "refresh_token": {old.Refresh}}
	next, err := l.issuer.requestLogin(context.WithoutCancel(ctx), form)
	if code := oauth.Code(codeOf(err)); code == oauth.InvalidGrant || code == oauth.InvalidScope || code == oauth.InvalidClient {
		return nil, errLoginEnded
	}
	if err != nil {
		return nil, err
	}

	next.Nodes = old.Nodes
	next.Refresh = cmp.Or(next.Refresh, old.Refresh)
	return next, nil
}

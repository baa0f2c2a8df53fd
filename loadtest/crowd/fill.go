package crowd

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	usersPerBatch       = 2000
	auditRowsPerCommand = 100
)

// model holds the rows of the user who has really signed in.
type model struct {
	user    *state.User
	session *state.Session
	family  *state.RefreshFamily
	audit   []byte // of her creation, without the members that the state machine adds
}

// fill adds the crowd to the folder of a stopped node.
func (c *Crowd) fill(ctx context.Context, n *proc.Node, cookie string) error {
	ring, err := seal.Source{File: filepath.Join(c.Folder(n), "seal.key")}.Load(ctx)
	if err != nil {
		return err
	}

	var halted error
	f, err := fsm.Open(fsm.Config{
		Dir: filepath.Join(c.Folder(n), "state"), Storage: storage.Options{MemTableBytes: 64 << 20},
		Halt: func(err error) { halted = err }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	err = c.copyModel(ctx, f, tokens.NewClusterKeys(ring), cookie)
	if err := errors.Join(err, f.Close(), halted); err != nil {
		return err
	}

	if len(c.Cluster.Nodes) == 1 {
		return nil
	}
	return c.replaceLog(ctx, n, ring)
}

// copyModel writes the rows of all users, and leaves the state at the index at which it was.
func (c *Crowd) copyModel(ctx context.Context, f *fsm.FSM, keys *tokens.ClusterKeys, cookie string) error {
	begun, at := time.Now(), f.View().Applied()
	m, err := readModel(f.View())
	if err != nil {
		return err
	}
	c.sessionID = m.session.GetId()
	c.sealer = tokens.NewSealer(keys, tokens.KeyCode)
	if c.cookie, err = c.sealer.Open(f.View(), cookieLabel, cookie); c.cookie == nil {
		return errors.Join(errors.New("the session cookie does not open"), err)
	}

	if err := c.appendAudit(f, m); err != nil {
		return err
	}

	c.view = f.View()
	write := func(users int, put func(b *state.Batch, user int) error) (err error) {
		for first := 0; first < users && err == nil; first += usersPerBatch {
			b := state.NewBatch(c.view)
			for user := first; user < min(first+usersPerBatch, users) && err == nil; user++ {
				err = put(b, user)
			}
			if err == nil {
				c.view, err = b.Commit(at.Index, at.Term)
			}
			b.Close()
			err = errors.Join(err, ctx.Err())
		}
		return err
	}

	minter := tokens.NewRefreshTokens(keys)
	c.refresh = make([]string, c.size.Users)
	err = write(c.size.Users, func(b *state.Batch, user int) (err error) {
		b.PutUser(nil, c.copyUser(m.user, user))
		c.refresh[user], err = c.putLogin(b, m, minter, user, "")
		return err
	})
	if err != nil {
		return err
	}

	// The rest of the start, the first join and the index of the audit log take about as long as the users have.
	c.ExpireAt = time.Now().Add(5*time.Second + time.Since(begun)).Truncate(time.Minute).Add(time.Minute)
	m.session.ExpiresAt = c.ExpireAt.Unix()
	m.family.ExpiresAt = c.ExpireAt.Unix()
	return write(c.size.Expiring, func(b *state.Batch, i int) error {
		_, err := c.putLogin(b, m, minter, i*c.size.Users/c.size.Expiring, "expiring ")
		return err
	})
}

func readModel(v *state.View) (m model, err error) {
	tenant := v.Tenants()[0].GetId()
	families, err := v.RefreshFamilies(tenant, "", 1)
	if len(families) == 0 {
		return m, errors.Join(errors.New("the login has left no refresh token"), err)
	}
	m.family = families[0]

	var errUser, errSession error
	m.user, errUser = v.User(tenant, m.family.GetAuthorization().GetUser())
	m.session, errSession = v.Session(tenant, m.family.GetAuthorization().GetSession())
	errAudit := v.AuditRows(tenant, 1, 1000, func(_ uint64, line []byte) bool {
		if bytes.Contains(line, []byte(m.user.GetId())) {
			_, rest, _ := bytes.Cut(line, []byte(`"prev":`))
			_, rest, _ = bytes.Cut(rest, []byte(","))
			rest, _, _ = bytes.CutLast(rest, []byte(`,"hash":`))
			m.audit = fmt.Appendf(nil, "{%s}", rest)
		}
		return m.audit == nil
	})
	if m.user == nil || m.session == nil || m.audit == nil {
		err = errors.New("the login has left no user, no session or no audit row")
	}
	return m, errors.Join(err, errUser, errSession, errAudit)
}

// appendAudit gives each user her audit row. Only the state machine can chain them.
func (c *Crowd) appendAudit(f *fsm.FSM, m model) error {
	for first := 0; first < c.size.Users; first += auditRowsPerCommand {
		rows := &command.AppendAudit{Tenant: m.user.GetTenant()}
		for user := first; user < min(first+auditRowsPerCommand, c.size.Users); user++ {
			row := bytes.ReplaceAll(m.audit, []byte(m.user.GetId()), []byte(c.idOf("user", user)))
			rows.Rows = append(rows.Rows, bytes.ReplaceAll(row, []byte(modelName), []byte(nameOf(user))))
		}
		encoded, err := command.Encode(rows, command.Key{}, [8]byte{}, false)
		if err != nil {
			return err
		}

		v := f.View()
		entry := command.AppendHeader(nil, command.Header{Stamp: v.Clock(), Epoch: v.Epoch()}, 1)
		results := f.Apply(v.Index()+1, v.Applied().Term, append(entry, encoded...))
		if len(results) != 1 || results[0].Reject != command.Accepted {
			return fmt.Errorf("the audit rows were refused: %v", results)
		}
	}
	return nil
}

func nameOf(user int) string { return fmt.Sprintf("user%08d", user) }

func (c *Crowd) copyUser(from *state.User, user int) *state.User {
	u := proto.CloneOf(from)
	u.Id = c.idOf("user", user)
	u.Username, u.Key = nameOf(user), nameOf(user)
	u.Email = u.GetUsername() + "@example.com"
	u.EmailKey = u.GetEmail()

	// Equal hashes would compress as no real ones do.
	settings, _, _ := bytes.CutLast([]byte(from.GetPassword()), []byte("$"))
	settings, _, _ = bytes.CutLast(settings, []byte("$"))
	u.Password = fmt.Sprintf("%s$%s$%s", settings, c.idOf("salt", user), seal.NewSecret().Reveal())
	return u
}

// putLogin writes a session of the user with a refresh token, and returns that token. Each series has its own IDs.
func (c *Crowd) putLogin(b *state.Batch, m model, minter *tokens.RefreshTokens, user int, series string) (string, error) {
	s := proto.CloneOf(m.session)
	s.Id, s.User = c.idOf(series+"session", user), c.idOf("user", user)
	b.PutSession(nil, s)
	b.PutSessionClient(s.GetTenant(), s.GetId(), c.Client.ID)

	f := proto.CloneOf(m.family)
	f.Id = c.idOf(series+"family", user)
	a := f.GetAuthorization()
	a.Grant, a.Session, a.User, a.Subject = f.GetId(), s.GetId(), s.GetUser(), s.GetUser()
	for _, secret := range [][]byte{f.GetPrevious(), f.GetSuccessor(), f.GetConfirmedBy()} {
		rand.Read(secret)
	}
	token, hash, err := minter.AppendToken(nil, c.view, f.GetId(), f.GetNumber())
	f.Hash = hash[:]
	b.PutFamily(nil, f)
	return string(token), err
}

// replaceLog takes a snapshot and cuts the log, which knows nothing of the new rows. A node that joins would otherwise replay it.
func (c *Crowd) replaceLog(ctx context.Context, n *proc.Node, ring *seal.Keyring) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	node, err := cluster.Start(ctx, cluster.Config{
		DataDir: c.Folder(n), NodeID: n.Name, BindAddr: n.Ready.ClusterAddr, APIAddr: n.Base, Keyring: ring,
		Level: uint32(c.view.Counters().Level), TrailingLogs: 1, Logger: slog.New(slog.DiscardHandler), Fatal: cancel,
	})
	if err != nil {
		return err
	}
	if err = node.AwaitReady(ctx); err == nil {
		err = node.Snapshot()
	}
	return errors.Join(err, node.Close(context.WithoutCancel(ctx)), context.Cause(ctx))
}

package grants

import (
	"crypto/rand"
	"iter"

	"github.com/keyraft/keyraft/fsm/state"
)

// lastingPage is the number of a user's grants that are read at once.
const lastingPage = 100

// LastingGrants yields a user's live grants that no session's end would end: those of devices, and those for offline_access. They
// come in the order of their IDs, from after the given one. now is in Unix seconds.
func LastingGrants(v *state.View, user *state.User, after string, now int64) iter.Seq2[*state.RefreshFamily, error] {
	return func(yield func(*state.RefreshFamily, error) bool) {
		for {
			ids, err := v.FamiliesOf(user.GetTenant(), user.GetId(), after, lastingPage)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, id := range ids {
				if f, err := FindLastingGrant(v, user, id, now); (f != nil || err != nil) && !yield(f, err) {
					return
				}
			}
			if len(ids) < lastingPage {
				return
			}
			after = ids[len(ids)-1]
		}
	}
}

// FindLastingGrant returns the one of LastingGrants that has this ID, or nil.
func FindLastingGrant(v *state.View, user *state.User, id string, now int64) (*state.RefreshFamily, error) {
	f, err := v.RefreshFamily(user.GetTenant(), id)
	if f == nil {
		return nil, err
	}

	a := f.GetAuthorization()
	client := v.Client(user.GetTenant(), a.GetClientId())
	endsWithSession := !f.GetOffline() && a.GetSession() != ""
	if a.GetUser() != user.GetId() || endsWithSession || f.GetExpiresAt() <= now || client == nil || IsFamilyRevoked(v, client, f) {
		return nil, nil
	}
	return f, nil
}

// recordOfDevice returns the record of a device's or a CIBA client's grant that has no refresh token, and nil for other grants. Such a
// grant has no session either, so nobody could find it otherwise. No token has the record's hash, and it ends with the access token.
func (p *Pipeline) recordOfDevice(x *tokenRequest, out *Response) *state.RefreshFamily {
	if kind := x.out.Use.Kind; kind != deviceKind && kind != backchannelKind {
		return nil
	}

	var hash [32]byte
	rand.Read(hash[:]) // never fails: crypto/rand ends the process instead
	end := p.nowUnix(x.in.View) + out.ExpiresIn + 1
	return &state.RefreshFamily{Id: x.out.Grant, Hash: hash[:], Head: x.in.View.Head(), Fixed: true, ExpiresAt: end, EndsAt: end}
}

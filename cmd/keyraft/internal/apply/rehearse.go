package apply

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
)

// ErrTooLarge means that the node has no room for the dry run of a plan.
var ErrTooLarge = errors.New("the node has no room for this dry run; try it later, or with fewer files")

// ErrTryAgain means that Rehearse must be called once more, with a new dry run. The server has refused one of several steps that
// ran together, and only their order can tell which one is to blame.
var ErrTryAgain = errors.New("the plan needs another dry run")

// ExistingTenant returns a tenant of the plan that exists already, or else the default one.
func (p *Plan) ExistingTenant() string {
	for _, s := range p.Steps {
		if !p.newTenants[s.tenant] {
			return s.tenant
		}
	}
	return defaultTenant
}

// WillWrite reports whether Run would change an object or its owner.
func (p *Plan) WillWrite() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Action != Keep || p.Owner != "" && !p.owns(s) })
}

// Rehearse runs the plan through call, which must lead to a dry run of the server, and adds the server's warnings to the
// steps. It drops the updates and resets that change nothing. A secret that cannot be read gets a stand-in and a note.
//
// The error is of type Problems if the server refuses what the files describe.
func (p *Plan) Rehearse(ctx context.Context, call Caller, lookupEnv func(name string) (string, bool)) error {
	r := &rehearsal{
		trial: *p, lookupEnv: lookupEnv, copies: map[*Step]*Step{}, failed: map[identity]bool{},
		isTogether: len(p.Steps) > Workers && !p.needsOrder,
	}
	r.trial.isTrial = true
	r.trial.cluster = new(*p.cluster)
	r.trial.cluster.call = call
	r.trial.cluster.forgetApplications()
	before := make([]Step, len(p.Steps))
	for i, s := range p.Steps {
		before[i] = *s
		r.copies[s] = new(Step)
	}

	err := r.trial.walk(r.isTogether, func(s *Step) error { return r.try(ctx, s) }, func(*Step) {})
	if errors.Is(err, ErrTryAgain) {
		p.needsOrder = true
		for i, s := range p.Steps {
			*s = before[i]
		}
	}
	if err != nil {
		return err
	}
	p.runsTogether = r.isTogether
	return r.problems.orNil()
}

// rehearsal is one dry run of a plan.
type rehearsal struct {
	trial      Plan
	lookupEnv  func(name string) (string, bool)
	copies     map[*Step]*Step // these run in place of the steps
	isTogether bool

	// These stay empty while steps run together.
	failed   map[identity]bool
	problems Problems
}

// try rehearses one step. An error ends the rehearsal.
func (r *rehearsal) try(ctx context.Context, s *Step) error {
	step := r.copies[s]
	*step = *s
	step.Notes = nil
	step.first = r.copies[s.first]
	if len(r.failed) > 0 && s.needsAny(r.failed) {
		r.failed[s.identify()] = true
		s.addNote("the server has not checked it, because it needs an object that could not be checked")
		return nil
	}

	doubtful, restore := s.provideSecrets(r.lookupEnv)
	defer restore()
	err := r.trial.runStep(ctx, step)

	refusal, _ := errors.AsType[*Refusal](err)
	switch {
	case err == nil && s.Action == Delete:
		s.Notes = append(s.Notes, step.Notes...)
	case err == nil && step.result == nil:
	case err == nil && s.isIdle(step.result):
		s.noteUnstoredLeftOut(step.result)
		for _, c := range s.Changes {
			s.noteStoredForm(c)
		}
		s.Action = Keep
		s.Changes = nil
		s.noteWaiting()
	case err == nil:
		if s.live != nil {
			s.showOutcome(step.result)
		}
		for _, warning := range step.result.warnings {
			s.addNote("%s", hideSecrets(warning, s.send))
		}
	case hasStatus(err, http.StatusTooManyRequests):
		return ErrTooLarge
	case !hasStatus(err, http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity):
		return step.explain(err)
	case r.isTogether:
		return ErrTryAgain
	case slices.Contains(doubtful, refusal.Field):
		r.failed[s.identify()] = true
		s.addNote("the server could not check it without the real secret")
	default:
		r.failed[s.identify()] = true
		r.trial.adviseTwoRuns(s, refusal)
		r.problems = append(r.problems, step.explain(err).Error())
	}
	return nil
}

// isIdle reports whether an update that ends in result leaves the object as it is. That happens if the file has a value in
// another form than the server, or null for a default. Only the server can tell, and nothing that is remembered between
// runs may say so, because others could forge that and hide a real difference.
func (s *Step) isIdle(result *stored) bool {
	return s.live != nil && len(s.send) == 0 && reflect.DeepEqual(s.live.members, result.members)
}

// needsAny reports whether the step builds on one of the objects.
func (s *Step) needsAny(objects map[identity]bool) bool {
	if objects[s.identify()] || objects[identity{s.tenant, kindTenant + "/" + s.tenant}] {
		return true
	}
	return slices.ContainsFunc(s.kind.references, func(r reference) bool {
		return slices.ContainsFunc(r.namesIn(s.finalMembers()), func(name string) bool { return objects[r.identify(s.tenant, name)] })
	})
}

// provideSecrets gives each secret of the step a value until restore is called. doubtful lists the members that the
// server may refuse only because of a stand-in.
func (s *Step) provideSecrets(lookupEnv func(string) (string, bool)) (doubtful []string, restore func()) {
	before := map[*secretRef]*string{}
	for _, secret := range s.send {
		before[secret] = secret.value
		switch {
		case s.kind.name == kindIssuer && !s.namesKeysURL(): // discovery would carry the token to an address of unreviewed files
			doubtful = append(doubtful, "issuer", "jwks_uri")
		case secret.value != nil:
			continue
		default:
			err := secret.read(filepath.Dir(s.doc.file), lookupEnv)
			if err == nil {
				continue
			}
			s.addNote("%s is not checked, and the real run needs it: %v", secret.member(), err)
			doubtful = append(doubtful, secret.member())
		}
		secret.value = new(rand.Text() + rand.Text())
	}
	return doubtful, func() {
		for secret, value := range before {
			secret.value = value
		}
	}
}

func (s *Step) namesKeysURL() bool {
	address, _ := s.doc.spec["jwks_uri"].(string)
	return address != ""
}

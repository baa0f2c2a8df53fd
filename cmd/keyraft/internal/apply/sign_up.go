package apply

import (
	"slices"

	"github.com/keyraft/keyraft/internal/signup"
)

// OpensSignUp reports whether the plan turns a tenant's sign-up on, or drops its approval.
func (p *Plan) OpensSignUp() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool {
		if s.kind.name != kindTenant || s.doc == nil || !s.IsChange() {
			return false
		}

		var old string
		if s.live != nil {
			old = textOf(s.live.members, "sign_up")
		}
		return signup.Opens(old, textOf(s.doc.spec, "sign_up"))
	})
}

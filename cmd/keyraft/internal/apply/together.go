package apply

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A large plan would spend its time waiting for answers, so steps that cannot affect each other run together. Their results
// are taken in the order of the plan.

// Workers is the number of requests that may be under way at once.
const Workers = 64

// runTogether calls work for the indexes below n, each after those that waitsFor lists, which must be lower. After a failure
// it begins no higher index. finish gets the indexes that have run, in order and in the caller's goroutine. The result is
// the error of the lowest index. waitsFor and finish may be nil.
func runTogether(n int, waitsFor [][]int, work func(i int) error, finish func(i int)) (first error) {
	var next, end atomic.Int64
	end.Store(int64(n))
	ended, errs, hasRun := make([]chan struct{}, n), make([]error, n), make([]bool, n)
	for i := range ended {
		ended[i] = make(chan struct{})
	}

	run := func(i int64) {
		defer close(ended[i])
		if waitsFor != nil {
			for _, earlier := range waitsFor[i] {
				<-ended[earlier]
			}
		}
		if i >= end.Load() {
			return
		}
		errs[i], hasRun[i] = work(int(i)), true
		for old := end.Load(); errs[i] != nil && i < old && !end.CompareAndSwap(old, i); {
			old = end.Load()
		}
	}
	for range min(n, Workers) {
		go func() {
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				run(i)
			}
		}()
	}

	for i := range n {
		if <-ended[i]; hasRun[i] && finish != nil {
			finish(i)
		}
		if first == nil {
			first = errs[i]
		}
	}
	return first
}

// inspect calls look for many steps at once. look may change only its step, and adds problems to the plan that it gets.
func (p *Plan) inspect(steps []*Step, look func(*Plan, *Step) error) error {
	found := make([]Problems, len(steps))
	err := runTogether(len(steps), nil, func(i int) error {
		own := *p
		own.problems = nil
		err := look(&own, steps[i])
		found[i] = own.problems
		return err
	}, nil)
	p.problems = append(p.problems, slices.Concat(found...)...)
	return err
}

// askOnce returns a caller that sends equal GET requests only once.
func askOnce(call Caller) Caller {
	var answers sync.Map
	return func(ctx context.Context, r Request) (Response, error) {
		if r.Method != http.MethodGet {
			return call(ctx, r)
		}
		stored, _ := answers.LoadOrStore(r.Path, sync.OnceValues(func() (Response, error) { return call(ctx, r) }))
		ask, _ := stored.(func() (Response, error))
		return ask()
	}
}

// walk calls work and then finish for the steps, as runTogether does. Unless together is set, it takes one step at a time.
func (p *Plan) walk(together bool, work func(*Step) error, finish func(*Step)) error {
	hasOldList := false
	for rest := p.Steps; len(rest) > 0; {
		n := 1
		for together && n < len(rest) && rest[0].mayRunWith(rest[n]) {
			n++
		}
		group := rest[:n]
		rest = rest[n:]

		// Once for all applications, because reading the list after each would take quadratic time.
		if hasOldList && group[0].kind.name != kindApplication {
			hasOldList = false
			p.cluster.forgetApplications()
		}
		hasOldList = hasOldList || group[0].kind.name == kindApplication && slices.ContainsFunc(group, (*Step).IsChange)

		err := runTogether(n, p.listWaits(group), func(i int) error { return work(group[i]) }, func(i int) { finish(group[i]) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Step) mayRunWith(other *Step) bool {
	return s.kind == other.kind && s.tenant == other.tenant && !s.runsAlone() && !other.runsAlone()
}

// runsAlone reports whether the step may affect any other one of its kind.
func (s *Step) runsAlone() bool {
	if s.first != nil || !s.IsChange() {
		return s.first != nil
	}
	switch s.kind.name {
	case kindClient, kindApplication, kindSubscription:
		return false
	case kindRole, kindScope, kindPlan:
		return s.Action == Delete // the server must see them in turn to tell that they lock the caller out
	case kindGroup:
		return s.Action != Create
	case kindAPI:
		movesOthers := s.live != nil && slices.ContainsFunc(s.Changes, func(c Change) bool { return c.top == "owner" })
		return s.Action == Delete || movesOthers
	}
	return true
}

// listWaits returns, for each step of one kind and tenant, the earlier ones with which it has something in common.
func (p *Plan) listWaits(group []*Step) [][]int {
	if len(group) == 1 {
		return nil
	}
	contexts := map[string]bool{}
	for _, s := range group {
		for _, members := range s.listForms() {
			contexts[contextOf(members)] = true
		}
	}

	waits, last := make([][]int, len(group)), map[string]int{}
	for i, s := range group {
		for _, thing := range p.listTouched(s, contexts) {
			if earlier, ok := last[thing]; ok && earlier != i {
				waits[i] = append(waits[i], earlier)
			}
			last[thing] = i
		}
	}
	return waits
}

// listForms returns the members of an object before and after a step that changes it.
func (s *Step) listForms() []object {
	switch {
	case !s.IsChange():
		return nil
	case s.live == nil:
		return []object{s.finalMembers()}
	}
	return []object{s.live.members, s.finalMembers()}
}

// listTouched names what makes the outcome of a step depend on the order, if another step of its kind touches it too. contexts
// holds those of all these steps.
func (p *Plan) listTouched(s *Step, contexts map[string]bool) []string {
	things := []string{s.identify().record}
	add := func(prefix string, names ...string) {
		for _, name := range names {
			things = append(things, prefix+"/"+name)
		}
	}
	if s.kind.name == kindSubscription {
		_, subscriber, _ := strings.Cut(s.name, "/")
		add("subscriber", subscriber)
	}
	if s.kind.name == kindApplication && s.live != nil {
		add(kindApplication, s.live.name)
	}

	for _, members := range s.listForms() {
		for _, r := range s.kind.references {
			if r.kind == s.kind.name {
				add(r.kind, r.namesIn(members)...)
			}
		}
		if s.kind.name != kindAPI {
			continue
		}

		add(kindAPI, collectTexts(members["succeeds"], nil)...)
		add("audience", collectTexts([]any{s.name, members["audience"], members["address"]}, nil)...)
		for _, name := range listScopesOfAPI(members) {
			scope := p.described[identity{s.tenant, kindScope + "/" + name}]
			if scope == nil {
				add(kindScope, name)
			} else if api := textOf(scope.finalMembers(), "api"); api != "" {
				add(kindAPI, api)
			}
		}
		path := contextOf(members)
		for i := range len(path) {
			if contexts[path[:i+1]] {
				add("context", path[:i+1])
			}
		}
	}
	return things
}

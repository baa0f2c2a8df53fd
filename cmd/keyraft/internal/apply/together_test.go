package apply

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

func TestWorkThatRunsTogetherEndsInOrder(t *testing.T) {
	t.Parallel()
	early, late := errors.New("early"), errors.New("late")
	hasFailed := make(chan struct{})
	var finished []int
	err := runTogether(4, [][]int{nil, nil, nil, {2}}, func(i int) error {
		switch i {
		case 1:
			<-hasFailed
			return early
		case 2:
			close(hasFailed)
			return late
		}
		return nil
	}, func(i int) { finished = append(finished, i) })
	assert.Equal(t, early, err)
	assert.Equal(t, []int{0, 1, 2}, finished)
}

func TestAPIsWaitForThoseWithWhichTheyShareSomething(t *testing.T) {
	t.Parallel()
	f, err := loadText(`{kind: API, name: a, spec: {context: /a, audience: one}}
---
{kind: API, name: b, spec: {context: /ab, operations: [{path: /*, scopes: [read]}]}}
---
{kind: API, name: c, spec: {context: /a/c}}
---
{kind: API, name: d, spec: {audience: [one]}}
---
{kind: API, name: e, spec: {succeeds: c}}
---
{kind: API, name: f, spec: {operations: [{path: /*, scopes: [read]}]}}`)
	require.NoError(t, err)
	var steps []*Step
	for _, d := range f.documents {
		s := newStep(Create, d.target)
		s.doc = d
		steps = append(steps, s)
	}
	assert.Equal(t, [][]int{nil, nil, {0}, {0}, {2}, {1}}, new(Plan).listWaits(steps))
}

func TestAFolderPastTheLimitIsRefusedBeforeAnyObjectIsRead(t *testing.T) {
	t.Parallel()
	p := &Plan{Owner: "a", records: map[identity]*ownership{}}
	for i := range state.MaxOwnerships - 1 {
		p.records[identity{defaultTenant, fmt.Sprint("Role/r", i)}] = &ownership{}
	}
	f, err := loadText("{kind: Role, name: r0}\n---\n{kind: Role, name: last}\n---\n{kind: Role, name: more}")
	require.NoError(t, err)
	require.NoError(t, p.checkRoom(t.Context(), f))
	require.Len(t, p.problems, 1)
	assert.Contains(t, p.problems[0], `role "more" is one too many, as the folders of a tenant can own 100000 objects`)
}

func TestLinksToAParentAreRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"a", "b"} {
		require.NoError(t, os.Symlink(".", filepath.Join(dir, name)))
	}
	_, err := Load([]string{dir}, nil, "", nil)
	const text = ": this leads back to its parent folder %s; remove the link"
	assert.EqualError(t, err, fmt.Sprintf("%s"+text+"\n%s"+text, filepath.Join(dir, "a"), dir, filepath.Join(dir, "b"), dir))
}

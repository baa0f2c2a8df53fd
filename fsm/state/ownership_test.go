package state

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOwnershipsAreCountedFromLevel2On(t *testing.T) {
	t.Parallel()
	b := NewBatch(load(t, open(t)))
	defer b.Close()
	put := func(name string) { b.PutOwnership(&Ownership{Tenant: "t", Name: name}) }
	put("Role/before")
	b.SetLevel(2)
	put("Role/a")
	put("Role/a")
	assert.EqualValues(t, 2, b.countOwnerships("t"))

	b.setOwnershipCount("t", MaxOwnerships-1)
	assert.True(t, b.HasRoomForOwnership("t"))
	put("Role/last")
	assert.False(t, b.HasRoomForOwnership("t"))
	assert.True(t, b.HasRoomForOwnership("other"))
	b.DeleteOwnership("t", "Role/before")
	assert.True(t, b.HasRoomForOwnership("t"))
}

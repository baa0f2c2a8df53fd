package state

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestTheAppliedRowNeverChanges pins the row that tells every version where to resume in the Raft log. A
// version that read it differently would apply entries twice. Never change the expected values.
func TestTheAppliedRowNeverChanges(t *testing.T) {
	t.Parallel()
	row := Applied{Index: 0x0102, Term: 3, Chain: [32]byte{0: 0xaa, 31: 0xbb}}
	const wantKey = "0000076170706c696564"
	wantValue := "0000000000000102" + "0000000000000003" + "aa" + strings.Repeat("00", 30) + "bb"
	key, value := hex.EncodeToString(keyApplied), hex.EncodeToString(row.encode())
	assert.Equal(t, wantKey, key)
	assert.Equal(t, wantValue, value)
}

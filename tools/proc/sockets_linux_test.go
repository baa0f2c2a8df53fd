package proc

import (
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSocketInode(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	local := conn.LocalAddr().(*net.TCPAddr).Port
	inode, err := SocketInode(local, listener.Addr().(*net.TCPAddr).Port)
	require.NoError(t, err)
	assert.True(t, OwnsSocket(os.Getpid(), inode), "the socket %s does not belong to this process alone", inode)
	assert.False(t, OwnsSocket(os.Getppid(), inode), "the socket %s does not belong to this process alone", inode)
	inode, err = SocketInode(local, 1)
	assert.Error(t, err, "a connection that does not exist has the inode %s", inode)
}

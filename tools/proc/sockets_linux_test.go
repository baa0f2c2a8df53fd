package proc

import (
	"net"
	"os"
	"testing"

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
	if !OwnsSocket(os.Getpid(), inode) || OwnsSocket(os.Getppid(), inode) {
		t.Errorf("the socket %s does not belong to this process alone", inode)
	}
	if inode, err := SocketInode(local, 1); err == nil {
		t.Errorf("a connection that does not exist has the inode %s", inode)
	}
}

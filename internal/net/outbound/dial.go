package outbound

import (
	"context"
	"errors"
	"net"
)

// Dial opens a TCP connection to host:port without the forward proxy. It returns ErrAddress if the
// address is not allowed.
func (c *Client) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: timeout, Control: c.checkDialAddress}).DialContext(ctx, "tcp", address)
	if errors.Is(err, ErrAddress) {
		return nil, ErrAddress
	}
	return conn, err
}

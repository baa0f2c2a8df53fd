package wire

import "bytes"

// Members is the response of GET /gateway/v1/members. It lists the nodes that a gateway can poll.
type Members struct {
	Cluster string // empty if the response is a bare array
	Items   []Member
}

// Member describes one node. APIAddr is a host:port or a base URL. GossipAddr is the node's host:port in the
// gateway gossip pool, if any.
type Member struct {
	ID         string
	APIAddr    string
	GossipAddr string
}

// AppendJSON appends the member list as JSON.
func (m *Members) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"cluster":`...)
	dst = appendString(dst, m.Cluster)
	dst = append(dst, `,"items":[`...)
	for i, n := range m.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, `{"id":`...)
		dst = appendString(dst, n.ID)
		dst = appendField(dst, "api_addr", n.APIAddr)
		dst = appendField(dst, "gossip_addr", n.GossipAddr)
		dst = append(dst, '}')
	}
	return append(dst, `]}`...)
}

// ParseMembers parses {"cluster", "items": […]} or a bare array. Each item must have an id. The caller must
// validate the addresses.
func ParseMembers(data []byte) (*Members, error) {
	r, err := newReader(data, MaxMembersDoc)
	if err != nil {
		return nil, err
	}
	m := &Members{}
	if bytes.HasPrefix(bytes.TrimLeft(data, " \t\r\n"), []byte("[")) {
		err = r.readMembers(m)
	} else {
		err = r.readObject([]string{"items"}, func(name string) error {
			switch name {
			case "cluster":
				return r.readString(&m.Cluster, MaxName)
			case "items":
				return r.readMembers(m)
			}
			return r.skipValue()
		})
	}
	if err == nil {
		err = r.expectEOF()
	}
	if err != nil {
		return nil, err
	}
	return m, nil
}

func (r *reader) readMembers(m *Members) error {
	return r.readArray(MaxMembers, func() error {
		n, err := r.readMember()
		m.Items = append(m.Items, n)
		return err
	})
}

// readMember parses one node of a JSON member list. For the gossip address it prefers the field
// gateway_gossip_addr, which the admin API sends, to gossip_addr.
func (r *reader) readMember() (n Member, err error) {
	var pool string
	err = r.readObject([]string{"id"}, func(name string) error {
		switch name {
		case "id":
			return r.readString(&n.ID, MaxName)
		case "api_addr":
			return r.readString(&n.APIAddr, MaxText)
		case "gossip_addr":
			return r.readString(&n.GossipAddr, MaxText)
		case "gateway_gossip_addr":
			return r.readString(&pool, MaxText)
		}
		return r.skipValue()
	})
	if pool != "" {
		n.GossipAddr = pool
	}
	return n, err
}

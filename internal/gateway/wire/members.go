package wire

// Members is the response of GET /gateway/v1/members. It lists the nodes that a gateway can poll.
type Members struct {
	Cluster string
	Region  string // of the node that answers, which a gateway may know by another address
	Items   []Member
}

// Member describes one node. APIAddr is a host:port or a base URL. GossipAddr is the node's host:port in the
// gateway gossip pool, if any.
type Member struct {
	ID         string
	APIAddr    string
	GossipAddr string
	Region     string // "" if the node has none
}

// AppendJSON appends the member list as JSON.
func (m *Members) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"cluster":`...)
	dst = appendString(dst, m.Cluster)
	dst = appendField(dst, "region", m.Region)
	dst = append(dst, `,"items":[`...)
	for i, n := range m.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, `{"id":`...)
		dst = appendString(dst, n.ID)
		dst = appendField(dst, "api_addr", n.APIAddr)
		dst = appendField(dst, "gossip_addr", n.GossipAddr)
		if n.Region != "" {
			dst = appendField(dst, "region", n.Region)
		}
		dst = append(dst, '}')
	}
	return append(dst, `]}`...)
}

// ParseMembers parses the member list. Each item must have an id. The caller must validate the addresses.
func ParseMembers(data []byte) (*Members, error) {
	m := &Members{}
	document := object(fields{
		"cluster": text(&m.Cluster, MaxName),
		"region":  text(&m.Region, MaxName),
		"items":   list(&m.Items, MaxMembers, memberDecoder),
	}, "cluster", "items")
	if err := decode(data, MaxMembersDoc, document); err != nil {
		return nil, err
	}
	return m, nil
}

func memberDecoder(m *Member) decoder {
	return object(fields{
		"id":          text(&m.ID, MaxName),
		"api_addr":    text(&m.APIAddr, MaxText),
		"region":      text(&m.Region, MaxName),
		"gossip_addr": text(&m.GossipAddr, MaxText),
	}, "id")
}

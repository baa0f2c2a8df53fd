package wire

import (
	"cmp"

	"github.com/go-json-experiment/json/jsontext"
)

// Members is the response of GET /gateway/v1/members. It lists the nodes that a gateway can poll.
type Members struct {
	Cluster string // empty if the response is a bare array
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

// ParseMembers parses {"cluster", "items": […]} or a bare array. Each item must have an id. The caller must
// validate the addresses.
func ParseMembers(data []byte) (*Members, error) {
	m := &Members{}
	document := list(&m.Items, MaxMembers, memberDecoder)
	if jsontext.Value(data).Kind() != '[' {
		document = object(fields{"cluster": text(&m.Cluster, MaxName), "region": text(&m.Region, MaxName), "items": document}, "items")
	}
	if err := decode(data, MaxMembersDoc, document); err != nil {
		return nil, err
	}
	return m, nil
}

// memberDecoder prefers the field gateway_gossip_addr, which the admin API sends, to gossip_addr.
func memberDecoder(m *Member) decoder {
	return func(dec *jsontext.Decoder) error {
		var poolAddr string
		err := object(fields{
			"id":                  text(&m.ID, MaxName),
			"api_addr":            text(&m.APIAddr, MaxText),
			"region":              text(&m.Region, MaxName),
			"gossip_addr":         text(&m.GossipAddr, MaxText),
			"gateway_gossip_addr": text(&poolAddr, MaxText),
		}, "id")(dec)
		m.GossipAddr = cmp.Or(poolAddr, m.GossipAddr)
		return err
	}
}

package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
)

// Creating these clients and users also writes 60,000 audit rows.
const listedClients, listedUsers = 50_000, 10_000

func listedClient(n uint64) string { return fmt.Sprintf("service-%05d", n) }
func listedUser(n uint64) string   { return fmt.Sprintf("person-%05d", n) }

func (s *testbed) listSetups() []rowSetup {
	return []rowSetup{
		{"search_50000_clients", s.prepareSearch(admin.ListClients(nil).Path+"?search=", listedClients, listedClient)},
		{"search_10000_users", s.prepareSearch(admin.ListUsers(nil).Path+"?search=", listedUsers, listedUser)},
		{"audit_of_one_target", s.prepareSearch(admin.ListAudit(nil).Path+"?target=", listedClients, listedClient)},
	}
}

// listNode returns the node with many clients and users, and fills it on first use.
func (s *testbed) listNode(ctx context.Context) (*runningServer, error) {
	const name = "keyraft-lists"
	if v := s.servers[name]; v != nil {
		return v, nil
	}
	v, err := s.startNode(ctx, name)
	if err != nil {
		return nil, err
	}
	err = s.createMany(ctx, v, admin.ListClients(nil).Path, s.o.sized(listedClients), func(n uint64) (string, string) {
		id := listedClient(n)
		return id, fmt.Sprintf(`{"client_id":%q,"client_name":"Backend %d","grant_types":["client_credentials"],"scope":"read"}`, id, n)
	})
	if err != nil {
		return nil, err
	}
	return v, s.createMany(ctx, v, admin.ListUsers(nil).Path, s.o.sized(listedUsers), func(n uint64) (string, string) {
		id := listedUser(n)
		return id, fmt.Sprintf(`{"username":%q,"email":"mail%d@example.com","name":"Alex Doe %d"}`, id, n, n)
	})
}

// prepareSearch returns the setup for one administrator, who looks for another of count names each time.
func (s *testbed) prepareSearch(query string, count uint64, nameOf func(uint64) string) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		v, err := s.listNode(ctx)
		if err != nil {
			return nil, err
		}
		header := jsonHeader(v.ready.AdminToken)
		t := s.newTraffic(v, func(n uint64) loadgen.Request {
			const stride = 7919 // a prime, which spreads a few searches over all rows
			name := nameOf(n * stride % s.o.sized(count))
			return loadgen.Request{Path: query + name, Header: header, Check: func(page []byte) bool { return listsOnly(page, name) }}
		})
		t.connections = 1
		return t.measure, nil
	}
}

// listsOnly reports whether a page is the whole list, and has one item, with the given name.
func listsOnly(page []byte, name string) bool {
	var list struct {
		Items []json.RawMessage `json:"items"`
		Next  string            `json:"next_cursor"`
	}
	if json.Unmarshal(page, &list) != nil || list.Next != "" {
		return false
	}
	return len(list.Items) == 1 && containing(`"`+name+`"`)(list.Items[0])
}

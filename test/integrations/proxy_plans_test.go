package integrations

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

type object = map[string]any

// offerPlan makes a new plan the only one of an API.
func (g *guide) offerPlan(t *testing.T, api string, plan object) {
	plan["name"] = strings.ToLower(rand.Text())
	require.NoError(t, g.admin.Write(t.Context(), "POST", "/admin/v1/plans", plan, nil))
	require.NoError(t, g.admin.Write(t.Context(), "PATCH", "/admin/v1/apis/"+api, object{"plans": []any{plan["name"]}}, nil))
}

// limitNewClient gives the page's API a monthly quota, and returns the token of a client that has used none of it.
func (p *proxyGuide) limitNewClient(t *testing.T, quota int) string {
	issue := func() string {
		id := strings.ToLower(rand.Text())
		return p.runScript(fmt.Sprintf(`keyraft client create --id %s --name Limited --scope read --secret-out %[1]s >&2
			keyraft token issue --client-id %[1]s --client-secret-file %[1]s --scope read`, id))
	}
	token, probe := issue(), issue()
	p.offerPlan(t, "orders", object{"quota": object{"limit": quota, "per": "month"}})
	p.awaitLimit(t, probe, strconv.Itoa(quota))
	return token
}

// awaitLimit waits until the gateway states this limit for a token.
func (p *proxyGuide) awaitLimit(t *testing.T, token, want string) {
	testwait.Within(t, patience, "the gateway has the plan", func() bool {
		r := send(t, "GET", "http://"+p.addr(gatewayPort)+"/validate?api=orders", token,
			"X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/orders/5")
		return r.header.Get("X-RateLimit-Limit") == want
	})
}

// withdrawPlans undoes limitNewClient.
func (p *proxyGuide) withdrawPlans() {
	require.NoError(p.t, p.admin.Write(p.t.Context(), "PATCH", "/admin/v1/apis/orders", object{"plans": nil}, nil))
	p.awaitLimit(p.t, p.issue("read"), "")
}

// checkPlans checks what a caller learns of its quota, before and after that is used up.
func (p *proxyGuide) checkPlans() {
	defer p.withdrawPlans()
	p.check("429 and rate limit headers", func(t *testing.T) {
		for _, port := range p.fronts {
			token, base := p.limitNewClient(t, 2), "http://"+p.addr(port)
			p.assertFigures(t, port, token)
			p.assertThrottled(t, base, token)
			if !p.refusesHTTP2 {
				p.assertExhausted(t, cmp.Or(p.grpcFront, port), token)
			}
			unlimited := send(t, "GET", base+"/orders/health?own-figures", token, "X-RateLimit-Limit", "5")
			assert.Equal(t, []string{"999"}, unlimited.header.Values("X-RateLimit-Limit"), "without a limit, the API's own stay")
		}
	})
}

var fromPage = []string{"Origin", "https://app.example"}

func listExposed(r response) string {
	return strings.Join(r.header.Values("Access-Control-Expose-Headers"), ", ")
}

func endOfMonth() time.Time {
	now := time.Now().UTC()
	return time.Date(now.Year(), now.Month()+1, 1, 0, 0, 0, 0, time.UTC)
}

// assertFigures makes two calls, which a caller must not be able to pass off as one.
func (p *proxyGuide) assertFigures(t *testing.T, port int, token string) {
	address := "http://" + p.addr(port) + "/orders/5"
	header := append([]string{"X-Request-Id", "same", "X-Keyraft-Counted", ":orders"}, fromPage...)
	first, second := send(t, "GET", address, token, header...), send(t, "GET", address+"?own-figures", token, header...)
	require.Equal(t, http.StatusOK, first.status)
	require.Equal(t, http.StatusOK, second.status)
	assert.Empty(t, second.header.Values("Retry-After"))
	assert.Contains(t, listExposed(second), "X-Total")
	limits := second.header.Values("X-RateLimit-Limit")
	switch {
	case p.dropsFigures:
		assert.Equal(t, []string{"999"}, limits)
		return
	case slices.Contains(p.addsFigures, port):
		assert.ElementsMatch(t, []string{"2", "999"}, limits)
	default:
		assert.Equal(t, []string{"2"}, limits)
	}
	assert.Equal(t, []string{"1"}, first.header.Values("X-RateLimit-Remaining"))
	assert.Equal(t, []string{"0"}, second.header.Values("X-RateLimit-Remaining"))
	assert.Equal(t, fmt.Sprint(endOfMonth().Unix()), first.header.Get("X-RateLimit-Reset"))
	assert.Contains(t, listExposed(second), "X-RateLimit-Remaining")
}

func (p *proxyGuide) assertThrottled(t *testing.T, base, token string) {
	latest := time.Until(endOfMonth()).Seconds() + 1
	r := send(t, "GET", base+"/orders/5", token, fromPage...)
	require.Equal(t, http.StatusTooManyRequests, r.status, "%v", r.header)
	assert.Empty(t, r.header.Get("X-Reached-Api"))
	wait, err := strconv.Atoi(strings.Join(r.header.Values("Retry-After"), ","))
	require.NoError(t, err)
	assert.LessOrEqual(t, float64(wait), latest)
	assert.GreaterOrEqual(t, float64(wait), time.Until(endOfMonth()).Seconds())
	for name, want := range map[string]string{
		"X-RateLimit-Limit": "2", "X-RateLimit-Remaining": "0", "X-RateLimit-Reset": fmt.Sprint(endOfMonth().Unix()), "X-Should-Retry": "false",
	} {
		assert.Equal(t, []string{want}, r.header.Values(name), name)
		assert.Contains(t, listExposed(r), name)
	}
	assert.Equal(t, []string{"*"}, r.header.Values("Access-Control-Allow-Origin"))
	if !p.dropsBodies {
		assert.Contains(t, r.body, `"code":"insufficient_quota"`)
		assert.Equal(t, []string{"application/json"}, r.header.Values("Content-Type"))
	}
}

// assertExhausted calls the API with grpc-go.
func (p *proxyGuide) assertExhausted(t *testing.T, port int, token string) {
	p.runScript(`keyraft api update orders --operation "GET /*=read" --operation "DELETE /*=admin" --public "GET /health" \
		--operation "POST /List=read" --yes`)
	conn, err := grpc.NewClient(p.addr(port), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	var header, trailer metadata.MD
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token)
	testwait.Within(t, patience, "the gateway knows the method", func() bool {
		err = conn.Invoke(ctx, "/orders/List", &emptypb.Empty{}, &emptypb.Empty{}, grpc.Header(&header), grpc.Trailer(&trailer))
		return status.Code(err) != codes.PermissionDenied
	})
	assert.Equal(t, codes.ResourceExhausted, status.Code(err), "%v", err)
	if !p.dropsBodies {
		assert.Contains(t, status.Convert(err).Message(), "the quota of 2 per month is used up")
	}
	assert.Len(t, metadata.Join(header, trailer).Get("retry-after"), 1)
}

package gatewayserver

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// The values of Config.ErrorProfile.
const (
	ProfileJSON = "json" // see core.Refusal.Body
	ProfileWSO2 = "wso2" // WSO2's error code and body, for clients that depend on them
	ProfileNone = "none" // no body
)

const headerCode = "X-Keyraft-Code"

// wso2Fault is an error body in the format of WSO2's gateway.
type wso2Fault struct {
	Code        string `json:"code"`
	Message     string `json:"message"`
	Description string `json:"description"`
}

// wso2Throttled is the body of WSO2's 429.
type wso2Throttled struct {
	wso2Fault
	NextAccessTime string `json:"nextAccessTime"`
}

// addWSO2Throttled gives a 429 WSO2's body, and a date in Retry-After. WSO2 has one code for the limits of a subscription's tier, and
// another for its burst control.
func addWSO2Throttled(out *refusalResponse, limit *core.Limit) {
	next := time.Now().Add(limit.RetryAfter + time.Second - 1).UTC()
	if limit.Reason == core.QuotaExceeded || limit.Reason == core.BudgetExceeded {
		next = limit.Reset.UTC()
	}
	fault := wso2Throttled{wso2Fault{Code: "900804", Message: "Message throttled out"}, next.Format("2006-Jan-02 15:04:05-0700 MST")}
	fault.Description = "You have exceeded your quota .You can access API after " + fault.NextAccessTime
	if limit.Per == "second" {
		fault.Code = "900807"
	}
	for i := range out.headers {
		if out.headers[i].name == "Retry-After" {
			out.headers[i].value = next.Format(http.TimeFormat)
		}
	}
	out.body, _ = json.Marshal(fault) // strings always marshal
	out.headers = append(out.headers, header{headerCode, fault.Code})
}

// wso2FaultOf maps a rejection reason to a WSO2 error (900900 to 900910). Many reasons map to "Invalid
// Credentials". The X-Keyraft-Reason header has the exact reason.
func wso2FaultOf(reason core.Reason) wso2Fault {
	switch reason {
	case core.NoToken:
		return wso2Fault{"900902", "Missing Credentials", "Make sure your API invocation call has a header: 'Authorization : Bearer ACCESS_TOKEN'"}
	case core.Expired:
		return wso2Fault{"900903", "Access Token Expired", "Get a new access token and try again"}
	case core.Inactive:
		return wso2Fault{"900904", "Access Token Inactive", "Get a new access token and try again"}
	case core.UnknownOperation, core.AmbiguousPath:
		return wso2Fault{"900906", "No matching resource found for given API Request", "Check the API's documentation for the method and the path"}
	case core.APIDisabled, core.APIUnsupported, core.SubscriptionBlocked:
		return wso2Fault{"900907", "The requested API is temporarily blocked", "Try again later, or ask its publisher"}
	case core.APISunset:
		return wso2Fault{"900908", "Resource forbidden", "The API was retired"}
	case core.UnknownAPI:
		return wso2Fault{"900908", "Resource forbidden", "The gateway knows no such API"}
	case core.NotSubscribed, core.NoSandbox:
		return wso2Fault{"900908", "Resource forbidden", "The application has no active subscription to this API for this key type"}
	case core.WrongAPI, core.APIKeysOff, core.APIKeySuspended, core.WrongNetwork:
		return wso2Fault{"900908", "Resource forbidden", "The API key may not be used for this API or from this address"}
	case core.ModelNotAllowed:
		return wso2Fault{"900908", "Resource forbidden", "The subscription's plan does not allow this model"}
	case WrongOrigin:
		return wso2Fault{"900908", "Resource forbidden", "Pages at this origin may not call the API"}
	case core.UsersOnly:
		return wso2Fault{"900905", "Incorrect Access Token Type is provided", "Send a token for which a user has signed in"}
	case core.InsufficientScope:
		return wso2Fault{"900910", "The access token does not allow you to access the requested resource", "Ask for a token with the scope that the operation needs"}
	case core.NotSynced, core.Stale, core.Unreachable, core.Internal, core.ProofsFull, ShuttingDown,
		BackendDown, BackendTimeout, BackendUnauthorized:
		return wso2Fault{"900900", "Unclassified Authentication Failure", "Try again shortly"}
	}
	return wso2Fault{"900901", "Invalid Credentials", "Make sure you have provided the correct security credentials"}
}

// addBody gives a response the body of the configured error profile.
func (s *Server) addBody(out *refusalResponse, refused *core.Refusal) {
	switch profile := s.cfg.ErrorProfile; {
	case profile == ProfileNone:
		return
	case profile != ProfileWSO2, refused.RPCID != "", isAboutBody(refused), refused.Status == http.StatusUpgradeRequired:
		out.body = refused.Body()
	case refused.Limit != nil:
		addWSO2Throttled(out, refused.Limit)
	default:
		fault := wso2FaultOf(refused.Reason)
		if refused.IsInactive {
			fault = wso2Fault{"900909", "The subscription to the API is inactive", "Wait for its approval, or ask the API's publisher"}
		}
		if refused.IsInactive || refused.Reason == core.SubscriptionBlocked { // as in WSO2's manual, "Error Handling"
			out.status = http.StatusUnauthorized
		}
		out.body, _ = json.Marshal(fault) // strings always marshal
		out.headers = append(out.headers, header{headerCode, fault.Code})
	}
	out.headers = append(out.headers, header{"Content-Type", "application/json"})
}

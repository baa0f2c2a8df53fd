package wire

// MaxRefusedRequests is the most requests in one RefusalReport.
const MaxRefusedRequests = 100

// RefusalReport is the body of POST /gateway/v1/refusals, with which a gateway reports the requests that it has refused.
type RefusalReport struct {
	Instance string           `json:"instance,omitempty"`
	Items    []RefusedRequest `json:"items"`
}

// RefusedRequest is one request that a gateway has refused. Like KeyUse, it has an age and no time.
type RefusedRequest struct {
	RequestID string `json:"request_id"`
	AgeMS     int64  `json:"age_ms"`
	Tenant    string `json:"tenant,omitempty"`
	ClientID  string `json:"client_id,omitempty"` // only of an authentic token
	APIKeyID  string `json:"api_key_id,omitempty"`
	API       string `json:"api,omitempty"`
	Method    string `json:"method,omitempty"`
	Path      string `json:"path,omitempty"`
	Remote    string `json:"remote,omitempty"`
	Status    int    `json:"status"`
	Error     string `json:"error,omitempty"`
	Reason    string `json:"reason"`
	Cause     string `json:"cause"`
}

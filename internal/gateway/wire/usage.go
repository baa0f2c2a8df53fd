package wire

// MaxKeyUses is the most API keys in one Usage.
const MaxKeyUses = 250

// Usage is the body of POST /gateway/v1/usage, with which a gateway reports the API keys that it has accepted.
type Usage struct {
	APIKeys []KeyUse `json:"api_keys"`
}

// KeyUse is the latest use of an API key. It has an age and no time, so that the gateway's clock does not matter.
type KeyUse struct {
	Tenant string `json:"tenant"`
	ID     string `json:"id"`
	AgeMS  int64  `json:"age_ms"`
}

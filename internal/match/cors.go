package match

// AnyOrigin stands for every origin in CORS.Origins.
const AnyOrigin = "*"

// CORS says which web pages may call an API through the gateway's reverse proxy. Without origins, that is left to the backend.
type CORS struct {
	Origins []string `json:"origins"`           // as browsers send them, or AnyOrigin
	Cookies bool     `json:"cookies,omitempty"` // pages at a named origin may send cookies
}

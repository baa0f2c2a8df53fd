package wire

// NamesPath is where a gateway asks for Names, with a form that has tenant, user and holder.
const NamesPath = "/gateway/v1/names"

// Names holds what WSO2's form of the backend's JWT says about a caller, and tokens do not. What is unknown stays empty.
type Names struct {
	User        string            `json:"user,omitempty"`
	Application string            `json:"application,omitempty"`
	Owner       string            `json:"owner,omitempty"`      // the user name of the application's owner
	Attributes  map[string]string `json:"attributes,omitempty"` // of the application
}

package gatewayserver

import "net/http"

const deprecationNames = "Deprecation, Sunset, Link"

// exposedNames returns the value of headerExpose with which a page can read what the gateway adds to an admitted call, or "".
func (in *inputs) exposedNames() string {
	switch {
	case in.values[inOrigin] == "":
		return ""
	case in.figures != nil && in.deprecation != nil:
		return figureNames + ", " + deprecationNames
	case in.figures != nil:
		return figureNames
	case in.deprecation != nil:
		return deprecationNames
	}
	return ""
}

// addDeprecation tells the caller of a deprecated API so.
func addDeprecation(response *http.Response, in *inputs) {
	for _, h := range in.deprecation {
		if h.Name == "Link" { // the backend's may be for paging
			response.Header.Add(h.Name, h.Value)
		} else {
			response.Header.Set(h.Name, h.Value)
		}
	}

	if in.deprecation != nil && in.values[inOrigin] != "" {
		response.Header.Add(headerExpose, deprecationNames)
	}
}

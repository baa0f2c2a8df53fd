package match

import "slices"

// HasRates reports whether one of the API's operations has a RatePerAddress. The API may be nil.
func (a *API) HasRates() bool { return a != nil && len(a.Operations) > 0 && a.routeTree().rated }

// FindRated returns the operations with a RatePerAddress that a backend could take r for. So no other spelling of a path or a method
// gets around a rate. Do not modify the results.
func (a *API) FindRated(r Request) (rated []*Operation) {
	if r.URL == "" || !a.HasRates() {
		return nil
	}

	var reached []*Operation
	a.routeTree().checkURL(caller{reached: &reached}, r)
	for _, found := range reached {
		same := func(other *Operation) bool { return other.Method == found.Method && other.Path == found.Path }
		if found.RatePerAddress.IsSet() && !slices.ContainsFunc(rated, same) {
			rated = append(rated, found)
		}
	}
	return rated
}

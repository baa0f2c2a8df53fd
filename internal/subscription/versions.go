package subscription

import "slices"

// MaxVersions is how far a line of versions is followed.
const MaxVersions = 100

// FindNewest returns the newest of an API's later versions that fits, or "". That is the one with most versions between the two, and of
// several the last by name. successors returns the names of the APIs that succeed one directly.
func FindNewest(api string, successors func(api string) []string, fits func(api string) bool) string {
	var later []string
	for level, n := []string{api}, 0; len(level) > 0 && n < MaxVersions; n++ {
		var next []string
		for _, name := range level {
			next = append(next, successors(name)...)
		}
		level = slices.DeleteFunc(next, func(name string) bool { return name == api }) // each has one predecessor, so a circle leads there
		slices.Sort(level)
		later = append(later, level...)
	}

	for _, name := range slices.Backward(later) {
		if fits(name) {
			return name
		}
	}
	return ""
}
